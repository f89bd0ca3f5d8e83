package members

import (
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// Three of four approve that one of these three leaves. That is enough of the old list, and too few
// of the new one.
func TestAChangeSaysWhomItWaitsFor(t *testing.T) {
	t.Parallel()
	c := start(t, cluster.Config{Nodes: 4})
	book := c.Propose([]int{0, 2, 3}, "remove", "3")
	const waits = "list 2 waits for the approval of member 1\n"
	expectSays(t, c, []int{0, 2, 3}, waits)
	n := c.Nodes[0]
	n.Await("the API to say it", func() bool {
		_, answer := n.Request(n.Token(), http.MethodGet, "/v1/members", nil)
		return strings.Contains(string(answer), `"waits_for": "the approval of member 1"`)
	})
	if out, err := c.Members([]int{0}, "approve", book); err != nil || !strings.Contains(out, waits) {
		t.Fatalf("without --wait: %v\n%s", err, out)
	}
	out, err := c.Members([]int{0}, "approve", book, "--wait", "100ms")
	if err == nil || !strings.Contains(out, waits) {
		t.Fatalf("with too short a wait: %v\n%s", err, out)
	}
	expectSays(t, c, []int{1}, "list 2 is in force", "approve", book)
}

// While one of four is down, the key of another is needed until its successor has caught up.
func TestKeyChangeWhileOneIsDown(t *testing.T) {
	t.Parallel()
	c := start(t, cluster.Config{Nodes: 4})
	up, dir := []int{0, 1, 2}, filepath.Join(c.Dir(), "next")
	c.Kill(3) // its connections last for some seconds more
	out, err := c.Members(up, "replace", "2", "-O", dir)
	if _, statErr := os.Stat(dir); err == nil || statErr == nil || !strings.Contains(out, "would lose the quorum") {
		t.Fatalf("%v, %v\n%s", err, statErr, out)
	}
	expectSays(t, c, up, "warning: this change would lose the quorum", "replace", "2", "--dry-run")
	if out, _ := c.Members(up); strings.Contains(out, "approved") {
		t.Fatalf("a refused change is under way:\n%s", out)
	}

	out, err = c.Members(up, "replace", "2", "-O", dir, "--force")
	if err != nil ||
		!regexp.MustCompile(`(?s)keep the old member 2 running.*start member 2.*waits for.*member 3 can approve`).
			MatchString(out) {
		t.Fatalf("forced: %v\n%s", err, out)
	}

	// With member 3 back, the old member 2 can make way, and the change needs no further approval.
	book, waited := filepath.Join(dir, "address-book.toml"), make(chan string, 1)
	c.Restart(3)
	c.WaitReady(3)
	c.Terminate(2)
	go func() {
		out, _ := c.Members([]int{0}, "approve", book, "--wait", kit.Patience.String())
		waited <- out
	}()
	c.Join(book, 2)
	if out := <-waited; !strings.Contains(out, "list 2 is in force") {
		t.Fatal(out)
	}
	c.Nodes[2].AwaitList(2)
}
