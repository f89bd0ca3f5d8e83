package cli

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

func TestSeveralServersKeepTheSessionWhereverTheyAreNamed(t *testing.T) {
	const one, two = "mqtt://127.0.0.1:1", "mqtt://127.0.0.1:1,mqtt://127.0.0.1:2"
	for _, test := range []struct {
		variable, args string
		keeps          bool
	}{
		{one, "", false},
		{two, "", true},
		{one, "--server " + two, true},
		{two, "--server " + one, false},
		{two, "--port 1", false},
		{two, "--url " + one + "/t", false},
	} {
		t.Setenv("FOXMQ_SERVER", test.variable)
		c, flags := &Connection{ResumeIfSeveral: true}, pflag.NewFlagSet("", pflag.ContinueOnError)
		c.Bind(flags)
		if err := flags.Parse(strings.Fields(test.args)); err != nil {
			t.Fatal(err)
		}
		if link, err := c.Link(false, nil); err != nil || (link.Options.SessionExpiry > 0) != test.keeps {
			t.Errorf("%+v: session expiry %d, %v", test, link.Options.SessionExpiry, err)
		}
	}
}
