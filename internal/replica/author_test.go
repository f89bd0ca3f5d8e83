package replica_test

import (
	"fmt"
	"math"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica"
)

// authored has, for each kind of thing, a command that sets it to a version, and its author.
var authored = map[string]struct {
	set    func(version int) replica.Command
	author func(*replica.Machine) replica.Author
}{
	"quota": {
		func(v int) replica.Command { return &replica.SetQuota{Limits: replica.AllAmounts(int64(v))} },
		func(m *replica.Machine) replica.Author { return m.ViewAccount(replica.UserNamed("")).Author },
	},
	"queue settings": {
		func(v int) replica.Command {
			return &replica.SetQueue{Name: "q", Filter: "t", Settings: replica.QueueSettings{Messages: uint32(v)}}
		},
		firstQueueAuthor,
	},
	"queue policy": {
		func(v int) replica.Command {
			policies := []replica.QueuePolicy{replica.RefuseNew, replica.DropNew}
			return &replica.SetQueue{Name: "q", Filter: "t", AtLimit: policies[v%2]}
		},
		firstQueueAuthor,
	},
	"bridge configuration": {
		func(v int) replica.Command { return setOneBridge(fmt.Sprint(v), "t") },
		firstBridgeAuthor,
	},
	"bridge filter": {
		func(v int) replica.Command { return setOneBridge("", fmt.Sprint(v)) },
		firstBridgeAuthor,
	},
}

func firstQueueAuthor(m *replica.Machine) replica.Author  { return m.ViewWorkQueues()[0].Author }
func firstBridgeAuthor(m *replica.Machine) replica.Author { return m.Bridges().All[0].Author }

func setOneBridge(config, filter string) replica.Command {
	spec := replica.BridgeSpec{Name: "b", Config: config, Sends: true, Filters: []string{filter}}
	return &replica.SetBridges{Specs: []replica.BridgeSpec{spec}}
}

func expectAuthor(t *testing.T, got, want replica.Author) {
	t.Helper()
	if got != want {
		t.Errorf("the author is %v, want %v", got, want)
	}
}

func TestAuthorIsWhoLastChangedSomething(t *testing.T) {
	for name, kind := range authored {
		t.Run(name, func(t *testing.T) {
			r := newReloaded(t, level.Authors, replica.DefaultLimits)
			for _, step := range []struct{ member, version, author int }{{3, 1, 3}, {1, 1, 3}, {0, 2, 0}, {3, 3, 3}} {
				r.apply(step.member, kind.set(step.version))
				expectAuthor(t, kind.author(r.twin), replica.AuthorOf(step.author))
			}

			// The new cluster has no member 3.
			r.Resettle(1)
			if err := r.disk.flush(r.Machine); err != nil {
				t.Fatal(err)
			}
			restored, err := replica.Load(1, r.limits, r.disk.sorted())
			if err != nil {
				t.Fatal(err)
			}
			expectAuthor(t, kind.author(restored), replica.Author{})
			if restored.AuthorsSince() != r.Index() {
				t.Errorf("authors are known since index %d, want %d", restored.AuthorsSince(), r.Index())
			}
		})
	}
}

func TestAuthorIsUnknownBeforeItsLevel(t *testing.T) {
	for name, kind := range authored {
		t.Run(name, func(t *testing.T) {
			r := newReloaded(t, level.Shares, replica.DefaultLimits)
			r.apply(3, kind.set(1))
			if r.AuthorsSince() != math.MaxUint64 {
				t.Error("authors are known below their level")
			}

			r.raise(level.Authors)
			r.apply(1, kind.set(1))
			expectAuthor(t, kind.author(r.twin), replica.Author{})
			if r.twin.AuthorsSince() != 1 {
				t.Errorf("authors are known since index %d, want 1", r.twin.AuthorsSince())
			}

			r.apply(2, kind.set(2))
			expectAuthor(t, kind.author(r.twin), replica.AuthorOf(2))
		})
	}
}

func TestAuthorOfAQueueIsTheNodeOfItsFirstSubscriber(t *testing.T) {
	r := newReloaded(t, level.Authors, replica.DefaultLimits)
	for _, member := range []int{2, 1} {
		r.apply(member, &replica.Connect{Connection: 1, ClientID: fmt.Sprint(member)})
		r.apply(member, &replica.Subscribe{
			Connection: 1, Subscriptions: []replica.Subscription{{Filter: "$queue/q/t"}},
			Queues: &replica.QueueTerms{Window: 1},
		})
		expectAuthor(t, firstQueueAuthor(r.twin), replica.AuthorOf(2))
	}
}

func TestAuthorOfABridgeOutlastsSteering(t *testing.T) {
	r := newReloaded(t, level.Authors, replica.DefaultLimits)
	r.apply(3, setOneBridge("", "t"))

	for _, step := range []struct {
		member    int
		action    replica.BridgeAction
		steeredBy int
	}{
		{2, replica.Pause, 2},
		{1, replica.Pause, 2},
		{1, replica.Skip, 2},
		{1, replica.Claim, 2},
		{0, replica.Resume, 0},
	} {
		res := r.apply(step.member, &replica.SteerBridge{Name: "b", Action: step.action, Index: 3})
		if res.Outcome != replica.Applied {
			t.Fatalf("%+v: %v", step, res.Outcome)
		}
		expectAuthor(t, firstBridgeAuthor(r.twin), replica.AuthorOf(3))
		expectAuthor(t, r.twin.Bridges().All[0].SteeredBy, replica.AuthorOf(step.steeredBy))
	}

	r.Resettle(4)
	expectAuthor(t, r.Bridges().All[0].SteeredBy, replica.Author{})
}

func TestQuotaNeedsANameThatOperatorsCanGive(t *testing.T) {
	for at, want := range map[int]replica.Outcome{level.Shares: replica.Applied, level.Authors: replica.Invalid} {
		res := newReloaded(t, at, replica.DefaultLimits).apply(3, &replica.SetQuota{User: "\xff"})
		if res.Outcome != want {
			t.Errorf("level %d: %v, want %v", at, res.Outcome, want)
		}
	}
}
