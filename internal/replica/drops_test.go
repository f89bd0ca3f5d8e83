package replica_test

import (
	"slices"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/loss"
)

// test/losses drops messages in every way on a real node. These tests are about what only looks
// like a loss.

func TestASessionThatGoesBackToTheHistoryLosesNothing(t *testing.T) {
	for topic, want := range map[string][]loss.Drop{
		"past":  nil,
		"plain": {{Reason: loss.SessionFull, Owner: loss.Owner{Kind: loss.Client, Name: "x"}, Count: 1}},
	} {
		limits := replica.DefaultLimits
		limits.Queue = 1
		r := newReloaded(t, level.Queues, limits)
		r.apply(0, &replica.Connect{Connection: 1, ClientID: "x", Expiry: 99})
		r.apply(0, &replica.Subscribe{Connection: 1, Subscriptions: []replica.Subscription{{Filter: "plain", QoS: 1}}})
		r.apply(0, &replica.Subscribe{
			Connection: 1, Subscriptions: []replica.Subscription{{Filter: "past", QoS: 1}}, From: &replica.Start{},
		})
		for reading, version := r.Reading("x"); len(reading) > 0; reading, version = r.Reading("x") {
			r.apply(0, &replica.Recall{
				Connection: 1, Version: version, To: replica.Start{Index: r.Index() + 1}, Near: true,
			})
		}
		r.apply(0, sized(topic, 1))
		if got := r.apply(0, sized(topic, 1)).Drops; !slices.Equal(got, want) || r.Counts().QueueRefused != 1 {
			t.Errorf("a message on %s for a full session: dropped %v, want %v", topic, got, want)
		}
	}
}

func TestSessionEndCountsNoLossForReceivedOrRetainedMessages(t *testing.T) {
	r := newReloaded(t, level.Queues, replica.DefaultLimits)
	r.apply(0, &replica.Connect{Connection: 1, ClientID: "x", Expiry: 99})
	r.apply(0, &replica.Publish{
		Connection: 1, Message: replica.Message{Topic: "t", Payload: []byte("x"), QoS: 1, Retain: true},
	})
	r.apply(0, &replica.Subscribe{Connection: 1, Subscriptions: []replica.Subscription{{Filter: "t", QoS: 2}}})
	sent := r.apply(0,
		&replica.Publish{Connection: 1, Message: replica.Message{Topic: "t", QoS: 2}}).Effects[1].Delivery
	r.apply(0, &replica.Ack{Connection: 1, Received: []uint64{sent.Number}})
	queued := r.Counts().Queued
	got := r.apply(0, &replica.Connect{Connection: 2, ClientID: "x", Clean: true}).Drops
	if queued != 2 || len(got) > 0 {
		t.Errorf("of %d deliveries, dropped %v", queued, got)
	}
}
