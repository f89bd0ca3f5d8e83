package replica_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
)

// retaining returns a machine at level 6 with so many retained messages, and persistent sessions on
// connections 1 and 2.
func retaining(limits limit.Limits, messages, size int) *bencher {
	m := bencherOf(limits)
	m.Raise(level.Queues)
	m.do(&command.Connect{Connection: 1, ClientID: "one", Expiry: 10})
	m.do(&command.Connect{Connection: 2, ClientID: "two", Expiry: 10})
	for i := range messages {
		m.do(&command.Publish{Connection: 1, Message: command.Message{
			Topic: fmt.Sprintf("%05d/t", i), Payload: make([]byte, size), QoS: 1, Retain: true,
		}})
	}
	return m
}

// batches subscribes, and returns the number of Sends and Overflows in each batch.
func (b *bencher) batches(connection uint64, filter string) (sizes []int) {
	b.do(&command.Subscribe{Connection: connection, Subscriptions: []command.Subscription{{Filter: filter, QoS: 1}}})
	for index := b.Index(); b.res.Effects[len(b.res.Effects)-1].Kind == effect.Paused; {
		sizes = append(sizes, len(b.res.Effects)-2)
		b.do(&command.Replay{Connection: connection, Index: index})
	}
	return append(sizes, len(b.res.Effects)-1)
}

// TestReplayBatchesEndAtFixedLimits: that is part of level 6, including how package topic counts
// its steps.
func TestReplayBatchesEndAtFixedLimits(t *testing.T) {
	for name, c := range map[string]struct {
		messages, size int
		filter         string
		want           []int
	}{
		"messages":       {2500, 1, "#", []int{1024, 1024, 452}},
		"bytes":          {5, 600_000, "#", []int{2, 2, 1}},
		"steps":          {8192, 1, "+/none", []int{0, 0}},
		"one step fewer": {8191, 1, "+/none", []int{0}},
		"one topic":      {9000, 1, "08999/t", []int{1}},
	} {
		got := retaining(limit.Defaults, c.messages, c.size).batches(1, c.filter)
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestASearchJumpsOnlyFromItsLevelOn(t *testing.T) {
	for at, want := range map[int][]int{level.JumpingSearches - 1: {0, 0}, level.JumpingSearches: {0}} {
		m := retaining(limit.Defaults, 8192, 1)
		m.Raise(at)
		if got := m.batches(1, "+/none"); !slices.Equal(got, want) {
			t.Errorf("level %d: got %v, want %v", at, got, want)
		}
	}
}

func TestReplaysShareBodiesAndLeaveRetainedRecordsAlone(t *testing.T) {
	m, changed := retaining(limit.Defaults, 100, 1), records{}
	m.Flush(func(_, _ []byte) {})
	m.batches(1, "#")
	m.batches(2, "#")
	m.Flush(func(key, value []byte) { changed[string(key)] = value })
	if bodies, retained := changed.count("body"), changed.count("retained"); bodies != 100 || retained != 0 {
		t.Errorf("%d bodies and %d retained messages have changed", bodies, retained)
	}
}

func TestARefusalEndsTheReplay(t *testing.T) {
	limits := limit.Defaults
	limits.Replay, limits.Queued = 4, 5
	m := retaining(limits, 20, 1)
	if got := m.batches(1, "#"); !slices.Equal(got, []int{4, 2}) || m.res.Effects[2].Kind != effect.Overflow {
		t.Errorf("batches of %v, the last one %s", got, show(&m.res))
	}
}

func TestCursorsCountAgainstTheLimitOfSubscriptions(t *testing.T) {
	limits := limit.Defaults
	limits.Replay, limits.SubscriptionBytes = 1, 1100
	r := newReloaded(t, level.Queues, limits)
	r.apply(0, &command.Connect{Connection: 1, ClientID: "x", Expiry: 9})
	both := &command.Subscribe{Connection: 1, Subscriptions: []command.Subscription{{Filter: "#"}, {Filter: "+"}}}
	r.apply(0, both)
	r.apply(0, retainedTo("a"))
	r.apply(0, retainedTo("b"))
	if codes := r.apply(0, both).Effects[0].Codes; codes[0].Failed() || !codes[1].Failed() {
		t.Errorf("the codes are %v, want the second cursor refused", codes)
	}
}
