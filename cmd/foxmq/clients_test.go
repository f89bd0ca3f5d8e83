package main

import (
	"net/http"
	"net/http/httptest"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/test/kit"
)

// expectClients checks the rows whose ids are a letter and a digit, which leaves out the node's own client.
func (o *operator) expectClients(want string, flags ...string) {
	o.t.Helper()
	table := o.run(append([]string{"clients"}, flags...)...)
	if got := strings.Join(regexp.MustCompile(`(?m)^[a-z]\d`).FindAllString(table, -1), " "); got != want {
		o.t.Errorf("%q lists %q, want %q:\n%s", flags, got, want, table)
	}
}

func TestClientsAreFilteredAndSorted(t *testing.T) {
	t.Parallel()
	o := newOperator(t)
	o.addUser()
	o.leaveSession("g1", "gone")
	reader := kit.Dial(t, o.Addr(0), client.Options{ClientID: "b1"})
	kit.Subscribe(t, reader, "t", 0)
	kit.Dial(t, o.Addr(0), client.Options{ClientID: "a1", Username: composed, Password: o.secret})
	writer := kit.Dial(t, o.Addr(0), client.Options{ClientID: "a2"})
	kit.Publish(t, writer, "t", "1", 1, false)
	o.awaitOutput(`(?m)^b1 +- +0 +127\.0\.0\.1:\d+ +5 +\d{4}-\S+ +1 +0 +0 +1 +mqtt$`, "clients")

	o.expectClients("a1 a2 b1")
	o.expectClients("a1 a2 b1", "--node=0", "--address=127.0.0.0/8")
	o.expectClients("", "--node=1")
	o.expectClients("", "--address=192.0.2.7")
	o.expectClients("a1", "--user="+decomposed)
	o.expectClients("a1 b1", "--contains=1")
	o.expectClients("a2", "--client=a2")
	o.expectClients("", "--client=a")
	o.expectClients("a2 a1 b1", "--sort=connected")
	o.expectClients("a2", "--sort=received", "--limit=1")
	o.expectClients("b1", "--sort=sent", "--limit=1")
	o.expectClients("b1", "--address=127.0.0.1", "--limit=2", "--page=2")
	o.expect("only 2 of 3 are listed; --page 2 continues", "clients", "--address=127.0.0.1", "--limit=2")

	list, err := apiclient.Raw[inspect.List[inspect.Client]](o.run("clients", "--client=a1", "--json")).Decode()
	if err != nil || len(list.Data) != 1 || list.Data[0].Username == "" {
		t.Errorf("--json gives %+v, %v", list, err)
	}

	for _, mistake := range []string{"--user=", "--client=", "--address=here", "--node=-1", "--sort=age"} {
		if code, _, complaint := o.attempt("clients", mistake); code != exit.Usage {
			t.Errorf("%s: exit %d: %s", mistake, code, complaint)
		}
	}
}

func TestClientsOfAFollowerAreListed(t *testing.T) {
	t.Parallel()
	o := newOperator(t)
	follower := o.AddFollower()
	kit.Dial(t, o.Addr(follower), client.Options{ClientID: "f1"})

	o.awaitOutput(`(?m)^f1 +- +\d+( +-){8}$`, "clients")
	o.expect("clients on nodes that were not asked", "clients")
	o.awaitOutput(`(?m)^f1 +- +\d+ +127\.0\.0\.1:`, "clients", "--client=f1")
}

func TestClientsStayTextAndSilentNodesAreNamed(t *testing.T) {
	const hostile = `\u001b[2J\tx\nforged`
	node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = w.Write([]byte(strings.ReplaceAll(`{
			"data": [{"clientid": "@", "username": "@", "ip_address": "@", "connected_at": "2030-01-02T15:04:05Z"}],
			"meta": {"unanswered": [{"node": 2, "reason": "@"}]}}`, "@", hostile)))
	}))
	defer node.Close()

	o := &operator{t: t, admin: node.Listener.Addr().String()}
	code, table, warning := o.attempt("clients")
	if code != exit.OK || !strings.Contains(table, strconv.Quote("\x1b[2J\tx\nforged")) ||
		!strings.Contains(warning, "node 2 did not answer") {
		t.Errorf("exit %d:\n%s%s", code, table, warning)
	}
	if all := table + warning; strings.ContainsAny(all, "\x1b\t") || strings.Count(all, "\n") != 3 {
		t.Errorf("control characters have passed: %q", all)
	}
}
