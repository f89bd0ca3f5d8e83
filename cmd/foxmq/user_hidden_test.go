package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/foxmqtest"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/test/kit"
)

// startWithOwnFiles starts members that each have their own directory, and returns the paths of their
// users.toml. The last member's has the users door and office. Commands go to the first member.
func startWithOwnFiles(t *testing.T, members int) (paths []string) {
	c := foxmqtest.Start(t, members, func(o *foxmq.Options) {
		book, err := os.ReadFile(filepath.Join(o.Dir, "address-book.toml"))
		kit.Must(t, err)
		o.Dir = t.TempDir()
		o.AdminAddr = "127.0.0.1:0"
		kit.Must(t, os.WriteFile(filepath.Join(o.Dir, "address-book.toml"), book, 0o600))

		paths = append(paths, filepath.Join(o.Dir, "users.toml"))
		if len(paths) == members {
			kit.Must(t, os.WriteFile(paths[members-1], []byte(doorAndOffice()), 0o600))
		}
	})
	t.Setenv("FOXMQ_ADMIN_ADDR", c.Server(0).Addr("admin").String())
	return paths
}

func TestCommandsTellOfAUserThatTheFileHides(t *testing.T) {
	for members, warning := range map[int]string{1: "users.toml on node 0 has", 2: "users.toml on node 1 has"} {
		t.Chdir(t.TempDir())
		writeTree(t, map[string]string{"names": "door\n", "passwords": "door:" + users.Hash([]byte("secret"))})
		startWithOwnFiles(t, members)

		// The members need a moment to exchange their digests.
		expectTyped(t, "user add --cluster office secret", exit.OK, "")
		awaitTyped(t, "user list --cluster", warning)
		awaitTyped(t, "status", `user "office" is in users.toml`)

		for _, command := range []string{
			"add --cluster door secret", "passwd --cluster door renewed", "permit --cluster door --superuser",
			"may door publish a", "remove --cluster door",
			"import --cluster passwords", "remove --cluster door", "add --cluster --names-file names",
		} {
			expectTyped(t, "user "+command, exit.OK, warning)
		}
		if _, said := typed(t, "user add --cluster other secret"); strings.Contains(said, "users.toml") {
			t.Errorf("a user that only the cluster has is called hidden:\n%s", said)
		}
	}
}

func TestChangesOfTheFileTellOfTheClustersUser(t *testing.T) {
	t.Chdir(t.TempDir())
	file := startWithOwnFiles(t, 1)[0]
	const problem = `user "fan" is in users.toml`

	expectTyped(t, "user add --cluster fan secret", exit.OK, "")
	expectTyped(t, "user add fan secret -O "+file, exit.OK, `the cluster has user "fan" too`)
	awaitTyped(t, "status", problem)
	expectTyped(t, "user may fan publish a -f "+file, exit.OK, "users.toml on node 0 has this name")

	expectTyped(t, "user remove fan -f "+file, exit.OK, "the cluster has a user of this name too")
	kit.Await(t, "the problem ends", func() bool {
		_, said := typed(t, "status")
		return !strings.Contains(said, problem)
	})
}
