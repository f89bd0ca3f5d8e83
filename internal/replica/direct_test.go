package replica_test

import (
	"slices"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/leaf"
)

func (r *reloaded) expect(cmd replica.Command, outcome replica.Outcome, want ...replica.Kind) *replica.Result {
	r.t.Helper()
	res := r.apply(0, cmd)
	if res.Outcome != outcome ||
		!slices.EqualFunc(res.Effects, want, func(e replica.Effect, k replica.Kind) bool { return e.Kind == k }) {
		r.t.Fatalf("%+v: outcome %d with %+v, want %d with %v", cmd, res.Outcome, res.Effects, outcome, want)
	}
	return res
}

func retainedTo(name string) *replica.Publish {
	return &replica.Publish{
		Connection: 1, Message: replica.Message{Topic: name, Payload: []byte("p"), QoS: 2, Retain: true},
	}
}

func directTo(name string, packetID uint16) *replica.Publish {
	p := retainedTo(name)
	p.PacketID, p.Message.Direct = packetID, true
	return p
}

func TestDirectMessagesReachOneSession(t *testing.T) {
	limits := replica.DefaultLimits
	limits.Queue = 2
	r := newReloaded(t, level.Queues, limits)
	r.apply(0, &replica.Connect{
		Connection: 1, ClientID: "sender", Expiry: 9, Will: &directTo("$to/a%2Fb/will", 0).Message,
	})
	r.apply(0, &replica.Subscribe{
		Connection: 1, Subscriptions: []replica.Subscription{{Filter: "$to/#"}, {Filter: "$share/g/$to/#"}},
	})
	r.expect(directTo("$to/a%2Fb/x", 0), replica.Applied, replica.Undeliverable)
	r.apply(1, &replica.Connect{Connection: 1, ClientID: "a/b", User: "ann", Expiry: 9})
	r.expect(directTo("$to/a%2fb/x", 0), replica.Applied, replica.Undeliverable)

	var kept leaf.Entry
	r.expect(directTo("$to/a%2Fb/x", 1), replica.Applied, replica.Direct, replica.Send).Entry(&kept)
	if len(kept.Items) > 0 {
		t.Errorf("history, bridges and receipts get %+v", kept.Items)
	}
	r.expect(directTo("$to/a%2Fb/x", 1), replica.Repeated)
	r.apply(1, &replica.End{Connection: 1})
	r.expect(directTo("$to/a%2Fb", 0), replica.Applied, replica.Direct)
	r.expect(directTo("$to/a%2Fb", 2), replica.Full)

	for i, user := range []string{"ann", "bob"} {
		effects := r.apply(2+i, &replica.Connect{Connection: 1, ClientID: "a/b", User: user, Expiry: 9}).Effects
		if got := effects[len(effects)-1].Session.Unfinished; len(got) != []int{2, 0}[i] {
			t.Errorf("%s gets %d messages for ann", user, len(got))
		}
	}
	r.expect(directTo("$to/a%2Fb", 2), replica.Applied, replica.Direct, replica.Send)
	r.expect(&replica.End{Connection: 1, PublishWill: true}, replica.Applied,
		replica.Ended, replica.Direct, replica.Send)
	if c := r.Counts(); c.Retained != 0 || c.Direct != 4 || c.DirectUnknown != 2 || c.DirectDiscarded != 2 {
		t.Errorf("the counts are %+v", c)
	}
}

func TestUpgradeKeepsMessagesOnReservedTopics(t *testing.T) {
	r := newReloaded(t, level.First, replica.DefaultLimits)
	r.apply(0, &replica.Connect{Connection: 1, ClientID: "x", Expiry: 9, Will: &retainedTo("$to/x").Message})
	r.apply(0, &replica.Subscribe{
		Connection:    1,
		Subscriptions: []replica.Subscription{{Filter: "$to/#", QoS: 1}, {Filter: "$queue/a/#", QoS: 1}},
	})
	for _, name := range []string{"$to", "$to/y", "$queue/a/t"} {
		r.expect(retainedTo(name), replica.Applied, replica.Deliver, replica.Send)
	}
	r.expect(directTo("$to/y", 0), replica.Invalid)
	r.raise(level.Queues)
	r.expect(directTo("$to/y", 0), replica.Applied, replica.Undeliverable)
	again := &replica.Connect{Connection: 2, ClientID: "x", User: "ann", Expiry: 9}
	r.expect(again, replica.Applied, replica.Superseded, replica.Deliver, replica.Connected)
	if c := r.Counts(); c.Retained != 4 || c.Queued != 4 || c.Subscriptions != 2 {
		t.Errorf("with the will, the counts are %+v", c)
	}
	if r.apply(0, joining(2, "$queue/a/#")); r.Counts().Subscriptions != 2 {
		t.Error("joining the queue does not replace the subscription")
	}
}
