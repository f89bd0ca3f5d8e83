package replica_test

import (
	"slices"
	"testing"

	"github.com/foxmq/foxmq/internal/event"
	"github.com/foxmq/foxmq/internal/ledger"
	"github.com/foxmq/foxmq/internal/replica"
)

func (r *reloaded) expect(cmd replica.Command, outcome replica.Outcome, want ...replica.Kind) *replica.Result {
	r.t.Helper()
	res := r.apply(0, cmd)
	if res.Outcome != outcome || !slices.EqualFunc(res.Effects, want, func(e replica.Effect, k replica.Kind) bool { return e.Kind == k }) {
		r.t.Fatalf("%+v: outcome %d with %+v, want %d with %v", cmd, res.Outcome, res.Effects, outcome, want)
	}
	return res
}

func retainedTo(name string, packetID uint16) *replica.Publish {
	return &replica.Publish{Connection: 1, PacketID: packetID, Message: replica.Message{Topic: name, Payload: []byte("p"), QoS: 2, Retain: true}}
}

func TestDirectMessagesReachOneSession(t *testing.T) {
	limits := replica.DefaultLimits
	limits.Queue = 2
	r := newReloaded(t, 6, limits)
	r.apply(0, &replica.Connect{Connection: 1, ClientID: "sender", Expiry: 9, Will: &retainedTo("$to/a%2Fb/will", 0).Message})
	r.apply(0, &replica.Subscribe{Connection: 1, Subscriptions: []replica.Subscription{{Filter: "$to/#"}, {Filter: "$share/g/$to/#"}}})
	r.expect(retainedTo("$to/a%2Fb/x", 0), replica.Applied, replica.Undeliverable)
	r.apply(1, &replica.Connect{Connection: 1, ClientID: "a/b", User: "ann", Expiry: 9})
	r.expect(retainedTo("$to/a%2fb/x", 0), replica.Applied, replica.Undeliverable)

	var kept ledger.Entry
	if r.expect(retainedTo("$to/a%2Fb/x", 1), replica.Applied, replica.Direct, replica.Send).Entry(&kept); len(kept.Items) > 0 {
		t.Errorf("history, bridges and receipts get %+v", kept.Items)
	}
	r.expect(retainedTo("$to/a%2Fb/x", 1), replica.Repeated)
	r.apply(1, &replica.End{Connection: 1})
	r.expect(retainedTo("$to/a%2Fb", 0), replica.Applied, replica.Direct)
	r.expect(retainedTo("$to/a%2Fb", 2), replica.Full)

	for i, user := range []string{"ann", "bob"} {
		effects := r.apply(2+i, &replica.Connect{Connection: 1, ClientID: "a/b", User: user, Expiry: 9}).Effects
		if got := effects[len(effects)-1].Session.Unfinished; len(got) != []int{2, 0}[i] {
			t.Errorf("%s gets %d messages for ann", user, len(got))
		}
	}
	r.expect(retainedTo("$to/a%2Fb", 2), replica.Applied, replica.Direct, replica.Send)
	r.expect(&replica.End{Connection: 1, PublishWill: true}, replica.Applied, replica.Ended, replica.Direct, replica.Send)
	if c := r.Counts(); c.Retained != 0 || c.Direct != 4 || c.DirectUnknown != 2 || c.DirectDiscarded != 2 {
		t.Errorf("the counts are %+v", c)
	}
}

func TestReservedTopicsAreOrdinaryUntilTheRise(t *testing.T) {
	r := newReloaded(t, 5, replica.DefaultLimits)
	r.apply(0, &replica.Connect{Connection: 1, ClientID: "x", Expiry: 9, Will: &retainedTo("$to/x", 0).Message})
	r.apply(0, &replica.Subscribe{Connection: 1, Subscriptions: []replica.Subscription{{Filter: "$to/#", QoS: 1}, {Filter: "$queue/a/#", QoS: 1}}})
	for _, name := range []string{"$to", "$to/y", "$queue/a/t"} {
		r.expect(retainedTo(name, 0), replica.Applied, replica.Deliver, replica.Send)
	}
	r.Trust(func(*event.Word) bool { return true })
	if risen(r.Machine, r.now, r.now, 6, 0) != replica.Applied {
		t.Fatal("no rise")
	}
	r.reload()
	r.expect(retainedTo("$to/y", 0), replica.Applied, replica.Undeliverable)
	r.expect(&replica.Connect{Connection: 2, ClientID: "x", User: "ann", Expiry: 9}, replica.Applied, replica.Superseded, replica.Connected)
	r.apply(0, &replica.Unsubscribe{Connection: 2, Filters: []string{"$queue/a/#"}})
	if c := r.Counts(); c.Retained != 1 || c.Queued != 3 || c.Subscriptions != 1 {
		t.Errorf("the counts are %+v", c)
	}
}
