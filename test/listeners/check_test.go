package listeners

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/test/kit"
)

func TestCheckFindsMistakesAboutListeners(t *testing.T) {
	const (
		local  = "[[listener]]\nname = 'a'\nkind = 'mqtt'\naddress = '127.0.0.1:1'\n"
		public = "[[listener]]\nname = 'a'\nkind = 'mqtt'\naddress = ':1'\n"
		deny   = "[[access]]\naction = 'deny'\nlisteners = "
		allow  = "[[access]]\naction = 'allow'\nlisteners = "
		trust  = "[[access]]\naction = 'trust'\nlisteners = ['a']"
		open   = "[[source]]\ntype = 'mosquitto'\nallow-anonymous = true\nunlisted-users = 'anonymous'\nlisteners = ['a']"
	)
	for name, c := range map[string]struct{ settings, users, want string }{
		"nothing":               {local + open, trust, ""},
		"public trust":          {public, trust, "trusts everybody who reaches a listener"},
		"public source":         {public + open, "", "allows everything to everybody who reaches a listener"},
		"unknown rule":          {"", trust, "an access rule names a listener that this node does not have"},
		"unknown source":        {open, "", "a user source names a listener that this node does not have"},
		"misspelt denial":       {local, trust + "\n" + deny + "['b']", `the unknown listener "b"; use one of`},
		"guessed denial":        {"", deny + "['websockets']", "ws, wss"},
		"another node's denial": {local, deny + "['b']\n" + allow + "['b']", "that this node does not have"},

		"denial of a flag's listener": {local, deny + "['mqtt']", ""},
		"one port": {
			"mqtt-addr = '127.0.0.1:1'\n" + local, "", `listener "a" at 127.0.0.1:1 cannot both listen`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newTestbed(t)
			s.write("foxmq.toml", c.settings)
			s.write("users.toml", c.users)
			o, err := foxmq.Load(s.dir)
			kit.Must(t, err)

			var said strings.Builder
			o.Logger = slog.New(slog.NewTextHandler(&said, &slog.HandlerOptions{Level: slog.LevelWarn}))
			err = o.Check(t.Context())
			if (err != nil) != (name == "misspelt denial" || name == "guessed denial" || name == "one port") {
				t.Errorf("the check returns %v", err)
			}

			got := fmt.Sprint(&said, err)
			if !strings.Contains(got, c.want) || c.want == "" && strings.Contains(got, "a listener") {
				t.Errorf("got %s", got)
			}
		})
	}
}
