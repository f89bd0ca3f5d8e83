package history_test

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// filesWith returns the files below a directory that contain the text. A file that vanishes
// meanwhile counts, since it may have been renamed.
func filesWith(t *testing.T, dir, text string) (found []string) {
	t.Helper()
	must(t, filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		var content []byte
		if err == nil && e.Type().IsRegular() {
			content, err = os.ReadFile(path)
		}
		if gone := errors.Is(err, fs.ErrNotExist); gone || bytes.Contains(content, []byte(text)) {
			found, err = append(found, path), nil
		}
		return err
	}))
	return found
}

func awaitGone(t *testing.T, c *cluster.Cluster, text string, nodes ...int) {
	t.Helper()
	for _, i := range nodes {
		var found []string
		if !kit.Comes(2*kit.Patience, func() bool {
			found = filesWith(t, c.DataDir(i), text)
			return len(found) == 0
		}) {
			t.Fatalf("the payload is still in %v", found)
		}
	}
}

// plant publishes a secret between two other messages, lets it get into all kinds of files, and
// returns its place.
func plant(t *testing.T, c *cluster.Cluster) (secret, place string) {
	n, secret := c.Nodes[0], rand.Text()
	p := kit.Dial(t, n.MQTT, client.Options{})
	kit.Publish(t, p, "t/before", "before", 1, false)
	kit.Publish(t, p, "t/secret", strings.Repeat(secret, 4000), 1, true)
	for i := range c.Nodes {
		kit.Await(t, "a checkpoint with the secret", func() bool {
			kit.Publish(t, p, "other", "", 1, false)
			return len(filesWith(t, filepath.Join(c.DataDir(i), "state.db"), secret)) > 0
		})
	}
	line, err := run(t, "sub", "t/secret", "--server", n.MQTT, "--order", "-C", "1")
	must(t, err)
	kit.Publish(t, p, "t/secret", "", 1, true)
	kit.Publish(t, p, "t/after", "after", 1, false)
	return secret, strings.Fields(line)[0]
}

func erase(t *testing.T, n *cluster.Node, place string) {
	t.Helper()
	if out, err := run(t, "history", "erase", place, "--admin-addr", n.Admin, "--admin-token", n.Token()); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

// expectTheRest reads back the messages around the secret, and the one that has cleared it.
func expectTheRest(t *testing.T, n *cluster.Node) {
	t.Helper()
	got, err := run(t, "sub", "t/#", "--server", n.MQTT, "--from", "1", "-C", "3", "-F", "%t %l")
	if err != nil || got != "t/before 6\nt/secret 0\nt/after 5\n" {
		t.Errorf("%v: %s", err, got)
	}
}

func TestLoneNodePurges(t *testing.T) {
	t.Parallel()
	c := start(t, cluster.Config{Nodes: 1}, "--keep-stream", "1h")
	n := c.Nodes[0]
	secret, place := plant(t, c)
	aside := filepath.Join(c.DataDir(0), "aside-20260102T150405.000")
	must(t, os.Mkdir(aside, 0o700))
	erase(t, n, place)
	c.Kill(0)
	said := n.Said() // on a busy machine it may have finished
	c.Restart(0)
	awaitGone(t, c, secret, 0)
	n.Await("the warning", func() bool { return strings.Contains(said+n.Said(), aside) })

	index := lastIndex(t, c)
	c.Kill(0)
	c.Restart(0)
	c.WaitReady(0)
	expectTheRest(t, n)
	time.Sleep(2 * time.Second) // a second purge would begin
	if found := filesWith(t, c.DataDir(0), secret); len(found) > 0 {
		t.Errorf("the payload is back in %v", found)
	}
	if more := lastIndex(t, c) - index; more > 8 {
		t.Errorf("the node has ordered %d transactions for a start and one reader", more)
	}
}

// TestIdleClusterPurges: node 3 is down during the erasure, and node 2 loses its data after it.
func TestIdleClusterPurges(t *testing.T) {
	t.Parallel()
	c := start(t, cluster.Config{Nodes: 4}, "--keep-stream", "1h")
	secret, place := plant(t, c)
	c.Stop(3)
	erase(t, c.Nodes[0], place)
	awaitGone(t, c, secret, 0, 1, 2)
	c.Restart(3)
	awaitGone(t, c, secret, 3)
	c.WaitReady(3)

	c.Kill(2)
	c.Wipe(2)
	c.Restart(2)
	c.Nodes[2].Await("the wiped node", func() bool {
		for _, path := range filesWith(t, c.DataDir(2), secret) {
			if content, _ := os.ReadFile(path); bytes.Contains(content, []byte(secret)) {
				t.Fatalf("the wiped node has got the payload in %s", path)
			}
		}
		ready, _ := c.Ready(2)
		return ready && c.Metrics(2)["history_first_index"] == 1
	})
	expectTheRest(t, c.Nodes[2])
}
