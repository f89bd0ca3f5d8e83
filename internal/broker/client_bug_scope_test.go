package broker

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"net"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/util/clock"
	"github.com/foxmq/foxmq/internal/util/fair"
	"github.com/foxmq/foxmq/internal/util/panics"
	"github.com/foxmq/foxmq/internal/util/recycle"
)

// ownLocks has the functions, by prefix, whose locks belong to one client.
var ownLocks = []string{
	"broker.(*outbox)", "broker.(*observer)", "broker.(*slowdown)", "broker.(*resync)", "broker.(*provisional)",
	"broker.(*client).hurryAndLeave", "broker.(*client).denyDelivery", "broker/netio.(*Deadlines)",
	"listener/websocket.", "listener/inproc.",
}

func TestEveryLockIsOwnOrShared(t *testing.T) {
	var all []string
	eachFunction(t, func(name string, body *ast.BlockStmt) {
		all = append(all, name)
		locks, deferred := countLocks(body)
		own := slices.ContainsFunc(ownLocks, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
		if locks > 0 && !isSharedCode(name) && (!own || deferred < locks) {
			t.Errorf("%s takes a lock: add it to sharedCode, or to ownLocks and defer the release", name)
		}
	})

	for _, prefix := range slices.Concat(clientCode, sharedCode, ownLocks) {
		if !slices.ContainsFunc(all, func(name string) bool { return strings.HasPrefix(name, prefix) }) {
			t.Errorf("no function begins with %s", prefix)
		}
	}
}

// eachFunction visits the functions below internal, with their names as in clientCode.
func eachFunction(t *testing.T, visit func(name string, body *ast.BlockStmt)) {
	err := filepath.WalkDir("..", func(file string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(file, ".go") || strings.HasSuffix(file, "_test.go") {
			return err
		}
		parsed, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}

		pkg := strings.TrimPrefix(path.Dir(filepath.ToSlash(file)), "../")
		for _, declaration := range parsed.Decls {
			if f, ok := declaration.(*ast.FuncDecl); ok && f.Body != nil {
				visit(pkg+"."+receiverOf(f)+f.Name.Name, f.Body)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func receiverOf(f *ast.FuncDecl) string {
	if f.Recv == nil {
		return ""
	}
	name := types.ExprString(f.Recv.List[0].Type)
	if strings.HasPrefix(name, "*") {
		return "(" + name + ")."
	}
	return name + "."
}

func countLocks(body *ast.BlockStmt) (locks, deferredUnlocks int) {
	calls := func(call *ast.CallExpr, method string) bool {
		name := types.ExprString(call.Fun)
		return strings.HasSuffix(name, "."+method) || strings.HasSuffix(name, ".R"+method)
	}

	for node := range ast.Preorder(body) {
		if call, ok := node.(*ast.CallExpr); ok && calls(call, "Lock") {
			locks++
		}
		if later, ok := node.(*ast.DeferStmt); ok && calls(later.Call, "Unlock") {
			deferredUnlocks++
		}
	}
	return locks, deferredUnlocks
}

// idleLogins answers the only question that a client without a CONNECT asks.
type idleLogins struct{ Logins }

func (idleLogins) Permissions() Authorizer { return nil }

// newIdleClient returns a client that nobody serves.
func newIdleClient(t *testing.T) *client {
	ours, theirs := net.Pipe()
	t.Cleanup(func() { ours.Close() })

	config := Config{Logins: idleLogins{}}.withDefaults()
	b := &Broker{config: config.Fixed, stopwatch: clock.NewStopwatch(), turns: fair.NewTurns(1, 1)}
	b.goroutines = recycle.NewGoroutines(t.Context())
	b.SetLimits(config.Limits)
	c := newClient(b, theirs, &listenerUse{})
	c.id = "victim"
	return c
}

func TestABugInSharedStateIsNotContained(t *testing.T) {
	c := newIdleClient(t)
	for name, work := range map[string]func(){
		"under a shared lock": func() { c.broker.conns.replaceNewest(c) }, // its map is nil
		"in another package":  func() { (*loss.Ledger)(nil).Snapshot() },
		"while it closes":     func() { c.outbox.finish(nil) },
	} {
		bug := panics.Catch(func() { c.contain(func() { c.contain(work) }) })
		if bug == nil || !strings.Contains(bug.Cause, `client "victim"`) {
			t.Errorf("%s: got the panic %v", name, bug)
		}
	}
}

func TestABugInAHelperClosesItsClient(t *testing.T) {
	c := newIdleClient(t)
	h := &historyReader{client: c, backlog: backlogState{Backlog: replica.Backlog{Exists: true}}}
	c.goHelper(h.run) // the broker has no accounts
	c.helpers.Wait()
	if c.outbox.reason() != cause.Bug.Code || c.broker.counters.Bugs.Load() != 1 {
		t.Errorf("the reason is %v, after %d bugs", c.outbox.reason(), c.broker.counters.Bugs.Load())
	}
}

type buggyRights struct{ Authorizer }

func TestABugInTheCheckOfADeliveryClosesItsRecipient(t *testing.T) {
	c := newIdleClient(t)
	c.first.rights = buggyRights{}
	c.checkDeliveries.Store(true)

	e := entry(outgoing{message: &command.Message{Topic: "odd"}}, 0)
	c.outbox.check(&e, "")
	if c.outbox.reason() != cause.Bug.Code {
		t.Errorf("the reason is %v", c.outbox.reason())
	}
}
