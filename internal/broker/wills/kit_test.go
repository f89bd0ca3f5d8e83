package wills_test

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/broker/wills"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/users"
)

const (
	members = 4
	self    = 0 // the reviewer's node
	other   = 2 // the node of the clients
)

// cluster is a real state machine that applies commands at once, with the rules of node self. Every
// set of rules permits only the topic "open".
type cluster struct {
	t        *testing.T
	reviewer *wills.Reviewer
	rules    *users.Rules

	mu       sync.Mutex
	machine  *replica.Machine
	numbers  [members]uint64
	checksum uint32
	away     bool  // node other does not run
	stalled  bool  // node self has no quorum
	orderErr error // if not nil, Order fails with it
}

// play runs a script in virtual time, with a running reviewer.
func play(t *testing.T, script func(c *cluster)) {
	synctest.Test(t, func(t *testing.T) {
		rules, err := users.NewRules([]users.Rule{{Allow: true, Publish: true, Filter: "open"}}, false)
		if err != nil {
			t.Fatal(err)
		}
		c := &cluster{t: t, rules: rules, machine: replica.New(members, limit.Defaults), checksum: 1}
		c.rise()

		c.reviewer = wills.New(wills.Config{
			State:   c,
			Rules:   c,
			Node:    func() int { return self },
			MayDrop: func(w replica.CheckedWill) bool { return w.ClientID != "protected" },
			Submit:  c.submit,
			Order:   c.order,
		})
		go c.reviewer.FollowUsers(t.Context())
		go c.reviewer.FollowFiles(t.Context())
		synctest.Wait()

		script(c)
	})
}

func (c *cluster) rise() {
	rise := &command.Rise{Level: level.Highest}
	for i := range members {
		promise := event.LevelPromise{Creator: i, Level: level.Highest, Time: time.Now().UnixNano()}
		rise.Promises = append(rise.Promises, promise)
	}
	c.machine.VerifyPromises(func(*event.LevelPromise) bool { return true })
	c.apply(self, rise)
}

func (c *cluster) apply(node int, cmd command.Command) {
	c.mu.Lock()
	defer c.mu.Unlock()

	header := command.Header{Incarnation: 1, Number: c.numbers[node]}
	c.numbers[node]++

	var r effect.Result
	c.machine.Apply(time.Now().UnixNano(), node, cmd.Append(header.Append(nil)), &r)
	if r.Outcome != effect.Applied {
		c.t.Errorf("%T has the outcome %v", cmd, r.Outcome)
	}
}

// connect stores the will of a client of node other.
func (c *cluster) connect(id, user, topic string, check command.WillCheck) {
	c.apply(other, &command.Connect{
		Connection: c.numbers[other] + 1,
		ClientID:   id,
		User:       user,
		Will:       &command.Message{Topic: topic},
		WillCheck:  &check,
	})
}

// set changes the cluster as the apply goroutine would.
func (c *cluster) set(change func()) { _ = c.Do(func(*replica.Machine) { change() }) }

// expectWills checks which clients have a will, once the reviewer has had time to poll.
func (c *cluster) expectWills(want string) {
	c.t.Helper()
	time.Sleep(3 * time.Second)

	var ids []string
	c.set(func() {
		for w := range c.machine.CheckedWills {
			ids = append(ids, w.ClientID)
		}
	})
	slices.Sort(ids)
	if got := strings.Join(ids, " "); got != want {
		c.t.Errorf("the wills of %q are kept, want %q", got, want)
	}
}

func (c *cluster) submit(_ context.Context, cmd command.Command) error {
	c.apply(self, cmd)
	return nil
}

func (c *cluster) order(_ context.Context, commands []command.Command) (err error) {
	c.set(func() { err = c.orderErr })
	if err != nil {
		return err
	}

	time.Sleep(time.Second) // so that a test notices if Await returns too early
	for _, cmd := range commands {
		c.apply(self, cmd)
	}
	return nil
}

func (c *cluster) Do(f func(*replica.Machine)) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	f(c.machine)
	return nil
}

func (c *cluster) Stalled() (stalled bool) {
	c.set(func() { stalled = c.stalled })
	return stalled
}

// ClusterRules knows the users ann and bob.
func (c *cluster) ClusterRules(user string) *users.Rules {
	if user == "ann" || user == "bob" {
		return c.rules
	}
	return nil
}

func (c *cluster) RuleFiles() wills.RuleFiles        { return c }
func (c *cluster) Remember(uint32) []uint32          { return nil }
func (c *cluster) Rules(_, _, _ string) *users.Rules { return c.rules }
func (c *cluster) Users() []string                   { return []string{secretUser} }

func (c *cluster) Checksum() (sum uint32) {
	c.set(func() { sum = c.checksum })
	return sum
}

func (c *cluster) Present(context.Context) (nodes map[int]bool, standsIn bool) {
	c.set(func() { nodes = map[int]bool{other: !c.away} })
	return nodes, true
}
