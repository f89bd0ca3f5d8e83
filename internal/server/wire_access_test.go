package server_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/foxmqtest"
	"github.com/foxmq/foxmq/internal/users/passwords"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/inside"
)

func TestFollowerComparesItsAccessSettings(t *testing.T) {
	t.Parallel()
	var dirs []string
	c := foxmqtest.Start(t, 1, func(o *foxmq.Options) {
		o.BindClientIDs = o.Join == ""
		if o.Join != "" {
			o.Dir = t.TempDir()
		}
		dirs = append(dirs, o.Dir)
	})
	f := c.AddFollower()

	const permissions, rules = "[permissions.ann]\nsuperuser = true\n", "[[access]]\naction = 'deny'\nusers = ['eve']\n"
	for _, step := range []struct {
		node       int
		file, text string
		lacks      []string
	}{
		{0, "permissions.toml", permissions, []string{"permissions"}},
		{0, "users.toml", rules, []string{"permissions", "access rules"}},
		{f, "permissions.toml", "# a copy\n" + permissions, []string{"access rules"}},
		{f, "users.toml", rules, nil},
		{0, "users.toml", rules + "clients = ['x']\n", []string{"access rules"}},
	} {
		kit.Must(t, os.WriteFile(filepath.Join(dirs[step.node], step.file), []byte(step.text), 0o600))
		c.Server(step.node).Reload()
		kit.Await(t, "the effect of "+step.text, func() bool {
			return slices.Equal(inside.Server(c.Server(f)).AccessLacks(), append(step.lacks, "bind-client-ids"))
		})
	}
}

// Each part is changed on one of two members. With two members, a follower believes either.
func TestEveryAccessPartIsCompared(t *testing.T) {
	t.Parallel()
	const user = "users.%s.password-hash = '%s'\n"
	const source = "[[source]]\ntype = 'mosquitto'\npassword-file = %q"
	started := 0
	c := foxmqtest.Start(t, 2, func(o *foxmq.Options) {
		started++
		odd := started == 2
		dir := t.TempDir()
		if o.Join == "" {
			book, err := os.ReadFile(filepath.Join(o.Dir, "address-book.toml"))
			kit.Must(t, err)
			put(t, dir, "address-book.toml", string(book))
		}
		o.Dir, o.SameAccess = dir, true
		if !odd {
			return
		}

		o.BindClientIDs, o.AllowAnonymousLogin, o.TLSRequireClientCert = true, false, true
		o.UnlistedNames = "refuse"
		o.MQTTS, o.MQTTSAddr = true, "127.0.0.1:0"
		o.TLSClientCAFile = put(t, dir, "clients.pem", authority(t, time.Hour))
		o.TLSClientCRLFile = o.TLSClientCAFile
		put(t, dir, "permissions.toml", "default = 'deny'")
		o.SourcesFile = put(t, dir, "foxmq.toml", fmt.Sprintf(source, put(t, dir, "passwords", "")))
		put(t, dir, "users.toml", fmt.Sprintf(user, "ann", passwords.NewSCRAM(nil))+"[[access]]\naction = 'deny'")
	})
	f := c.AddFollower()

	const allButSameAccess = 12
	kit.Await(t, "all nodes see all differences", func() bool {
		return len(inside.Server(c.Server(0)).Status().Configuration.Differences) == allButSameAccess &&
			len(inside.Server(c.Server(1)).Status().Configuration.Differences) == allButSameAccess &&
			len(inside.Server(c.Server(f)).AccessLacks()) == allButSameAccess
	})
}
