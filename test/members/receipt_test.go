package members

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// A bid is ordered by two members. A newcomer proves it to somebody who has only the founding
// address book.
func TestReceiptAcrossAChange(t *testing.T) {
	t.Parallel()
	c, dir := start(t, cluster.Config{Nodes: 2, Spares: 2, Flags: []string{"--keep-stream", "1h"}}), t.TempDir()
	run := func(args ...string) (string, error) {
		cmd := exec.CommandContext(kit.Context(t), cluster.Binary(t), args...)
		cmd.Dir = dir
		out, err := cmd.CombinedOutput()
		return string(out), err
	}
	expect := func(ok bool, text string, args ...string) string {
		t.Helper()
		out, err := run(args...)
		if (err == nil) != ok || !strings.Contains(out, text) {
			t.Fatalf("foxmq %q: %v, want %q in:\n%s", args, err, text, out)
		}
		return out
	}
	write := func(name string, content []byte) {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	founding, _ := os.ReadFile(filepath.Join(c.Dir(), "address-book.toml"))
	write("founding", founding)
	write("payload", []byte("bid 100"))
	index := strings.Fields(
		expect(true, "Z\n", "pub", "lot", "bid 100", "-q", "1", "--order", "--server", c.Nodes[0].MQTT),
	)[0]
	old := []byte(expect(true, "bid 100", "receipt", "get", index, "-V", "311", "--server", c.Nodes[1].MQTT))
	write("old", old)
	write("forged", bytes.Replace(old, []byte("bid 100"), []byte("bid 900"), 1))
	expect(true, "members [0 1] of the 2 in list 1", "receipt", "verify", "old", "--address-book", "founding")
	expect(false, "does not match", "receipt", "verify", "forged", "--address-book", "founding")
	expect(false, "no message with number 1", "receipt", "get", index+".1", "--server", c.Nodes[1].MQTT)

	join, addrs := c.Spares(2)
	book := c.Propose([]int{0, 1}, append([]string{"add"}, addrs...)...)
	c.Join(book, join...)
	c.Nodes[3].AwaitList(2)
	kit.Await(t, "the newcomer to fetch the history", func() bool {
		_, err := run("receipt", "get", index, "--detached", "-o", "new", "--server", c.Nodes[3].MQTT)
		return err == nil
	})
	expect(true, "of the 4 in list 2", "receipt", "verify", "new", "--payload", "payload", "--address-book", "founding")
	expect(true, `"index":`+index, "receipt", "verify", "new", "--payload", "payload", "--address-book", book, "--json")
	expect(false, "--payload", "receipt", "verify", "new", "--address-book", book)
	expect(true, "in list 1", "receipt", "verify", "old", "--address-book", book)
}
