package replica_test

import (
	"slices"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica"
)

// refusing returns a machine with the publisher "x" on connection 1, the persistent subscriber "y",
// and a queue "a" that refuses.
func refusing(t *testing.T, limits replica.Limits, settings replica.QueueSettings) *reloaded {
	r := newReloaded(t, level.Highest, limits)
	r.apply(0, &replica.Connect{Connection: 1, ClientID: "x", Expiry: 99, Will: &replica.Message{Topic: "t", QoS: 1}})
	r.apply(0, &replica.Connect{Connection: 2, ClientID: "y", Expiry: 99})
	r.apply(0, &replica.Subscribe{Connection: 2, Subscriptions: []replica.Subscription{{Filter: "#", QoS: 1}}})
	r.apply(0, &replica.SetQueue{Name: "a", Filter: "t", Settings: settings, AtLimit: replica.RefuseNew})
	return r
}

func sized(topic string, size int) *replica.Publish {
	return &replica.Publish{Connection: 1, Message: replica.Message{Topic: topic, Payload: make([]byte, size), QoS: 1}}
}

func imports(topic string, n, size int) []replica.Command {
	return slices.Repeat([]replica.Command{&replica.Import{Message: sized(topic, size).Message}}, n)
}

func TestARefusedMessageGoesNowhere(t *testing.T) {
	r := refusing(t, replica.DefaultLimits, replica.QueueSettings{Bytes: 1000})
	r.apply(0, &replica.SetQueue{Name: "b", Filter: "t"})
	r.apply(0, sized("t", 500))
	before := r.Counts()
	if before.WorkRefusing != 1 || !r.RefusesImports(imports("t", 1, 1)) || r.RefusesImports(imports("u", 1, 1)) {
		t.Errorf("the queue is not known to refuse: %+v", r.ViewWorkQueues())
	}
	once := &replica.Publish{
		Connection: 1,
		PacketID:   7,
		Message:    replica.Message{Topic: "t", Payload: make([]byte, 500), QoS: 2, Retain: true},
	}
	res := r.apply(0, once)
	if res.Outcome != replica.Refused || len(res.Effects)+len(res.Drops) > 0 || r.Counts() != before {
		t.Errorf("a message without room has the result %+v and the counts %+v", res, r.Counts())
	}
	if got := r.apply(0, sized("u", 500)).Outcome; got != replica.Applied {
		t.Errorf("a message on another topic has the outcome %d", got)
	}
	r.apply(0, &replica.SetQueue{Name: "a", Settings: replica.QueueSettings{Bytes: 9000}})
	if got := r.apply(0, once).Outcome; got != replica.Applied || r.Counts().WorkRefusing != 0 {
		t.Errorf("with room, the same packet has the outcome %d", got)
	}
}

func TestARefusingQueueTakesAWillBeyondItsLimit(t *testing.T) {
	r := refusing(t, replica.DefaultLimits, replica.QueueSettings{Messages: 1})
	r.apply(0, sized("t", 1))
	res := r.apply(0, &replica.End{Connection: 1, PublishWill: true})
	if len(res.Drops) > 0 || r.Counts().WorkMessages != 2 {
		t.Errorf("dropped %v, and %d messages wait", res.Drops, r.Counts().WorkMessages)
	}
}

func TestARefusingQueueLetsATimerBeReplacedOnlyOnItsTopic(t *testing.T) {
	r := refusing(t, replica.DefaultLimits, replica.QueueSettings{Messages: 1})
	r.apply(0, later(1, "t", replica.Timer{Name: "same", Delay: time.Hour}))
	r.apply(0, later(1, "u", replica.Timer{Name: "other", Delay: time.Hour}))
	r.apply(0, sized("t", 1))
	for name, want := range map[string]replica.Outcome{
		"same": replica.Applied, "other": replica.Refused, "new": replica.Refused,
	} {
		if got := r.apply(0, later(1, "t", replica.Timer{Name: name, Delay: time.Minute})).Outcome; got != want {
			t.Errorf("the timer %q has the outcome %v, want %v", name, got, want)
		}
	}
}

// Whichever limit of the cluster is reached, and by whom: the queues have exactly the messages that
// were not refused.
func TestRefusingQueuesAtTheClustersLimits(t *testing.T) {
	for most := range 60 {
		limits := replica.DefaultLimits
		if limits.QueuedBytes = 1000 + 67*int64(most); most%4 == 0 {
			limits.QueuedBytes, limits.Queued = 1<<20, 1+most/4
		}
		r := refusing(t, limits, replica.QueueSettings{})
		r.apply(0, &replica.SetQueue{Name: "b", Filter: "t", AtLimit: replica.RefuseNew})
		accepted := 0
		for r.apply(0, sized("t", 10)).Outcome == replica.Applied {
			if accepted++; r.Counts().WorkMessages != 2*accepted {
				t.Fatalf("%+v: %d messages were accepted, but the queues are %+v", limits, accepted, r.ViewWorkQueues())
			}
		}
	}
}

func TestRefusingWaitsForItsLevel(t *testing.T) {
	r := newReloaded(t, level.Queues, replica.DefaultLimits)
	for _, p := range []replica.QueuePolicy{replica.DropNew, replica.RefuseNew} {
		if got := r.apply(0, &replica.SetQueue{Name: "a", Filter: "t", AtLimit: p}).Outcome; got != replica.Invalid {
			t.Errorf("%s has the outcome %d", p, got)
		}
	}
}
