package broker_test

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/listener/inproc"
	"github.com/foxmq/foxmq/internal/mqtt"
)

// playStart is play on a starting node. Its login hook takes as long as the password says, and
// refuses a password that is no duration.
func playStart(t *testing.T, script func(k *kit, catchUp func())) {
	var caughtUp chan struct{}
	var known atomic.Bool
	config := broker.Config{ConnectTimeout: 10 * time.Second, CaughtUp: func() <-chan struct{} { return caughtUp }}
	loginsOf(&config).accounts = func(ctx context.Context, a *broker.Attempt) (*broker.Grant, error) {
		if !known.Load() {
			t.Error("a login is judged before the node has caught up")
		}
		takes, err := time.ParseDuration(string(a.Password))
		select {
		case <-time.After(takes):
		case <-ctx.Done():
		}
		return nil, err
	}

	play(t, config, func(k *kit) {
		caughtUp = make(chan struct{})
		script(k, func() {
			k.settle()
			known.Store(true)
			close(caughtUp)
		})
	})
}

func (k *kit) attempt(password string) *peer {
	p := k.dial("door", mqtt.V5)
	p.connect(as("door", password))
	k.settle()
	return p
}

func TestStartingNodeJudgesNoLogin(t *testing.T) {
	playStart(t, func(k *kit, catchUp func()) {
		tooEarly := k.attempt("0s")
		time.Sleep(11 * time.Second)
		tooEarly.gets("CONNACK 88", "closed")

		right := k.attempt("2s")
		wrong := k.attempt("wrong")
		right.gets()
		wrong.gets()

		catchUp()
		time.Sleep(3 * time.Second)
		wrong.gets("CONNACK 86", "closed")
		right.getsUntimed("CONNACK 00…")
	})
}

func TestEarlyAttemptsKeepTheirOrder(t *testing.T) {
	playStart(t, func(k *kit, catchUp func()) {
		first := k.attempt("500ms")
		second := k.attempt("0s")
		catchUp()
		time.Sleep(3 * time.Second)
		first.getsUntimed("CONNACK 00…", "DISCONNECT 8e", "closed")
		second.getsUntimed("CONNACK 00…")
	})
}

func TestSlowEarlyAttemptYieldsToALaterOne(t *testing.T) {
	playStart(t, func(k *kit, catchUp func()) {
		slow := k.attempt("5s")
		catchUp()
		later := k.attempt("0s")
		time.Sleep(9 * time.Second)
		slow.gets("CONNACK 88", "closed")
		later.getsUntimed("CONNACK 00…")
	})
}

func TestAbandonedEarlyAttemptIsNotOrdered(t *testing.T) {
	playStart(t, func(k *kit, catchUp func()) {
		// The attempt that stays is the older one, so the other would take it over.
		stays := k.attempt("0s")
		k.attempt("0s").hangUp()
		catchUp()
		time.Sleep(3 * time.Second)
		stays.getsUntimed("CONNACK 00…")
	})
}

func TestAbandonedEarlyAttemptWithMessagesNeedsAMark(t *testing.T) {
	playStart(t, func(k *kit, catchUp func()) {
		ours, theirs := inproc.New("")
		p := k.adopt("door", mqtt.V5, ours)
		k.broker.Handle(theirs)
		p.connect(as("door", "0s"))
		p.publish("door", "open", 0, 0)
		time.Sleep(time.Second)
		p.hangUp()

		catchUp()
		time.Sleep(time.Second)
		if n := k.stream.count(); n != 0 {
			k.t.Errorf("%d commands are ordered at level 1", n)
		}
	})
}
