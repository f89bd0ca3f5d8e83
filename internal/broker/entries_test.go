package broker_test

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
)

// The user alice exists as long as her entry does. Then her connections end, also one that is
// still connecting.
func TestDeletingAUsersEntryClosesItsClients(t *testing.T) {
	town := newTown("alice", "a")
	config := town.config()
	loginsOf(&config).entries = func(e *effect.KeyValue) (usersChanged bool) {
		if len(e.Value) > 0 {
			return false
		}
		town.mu.Lock()
		defer town.mu.Unlock()
		delete(town.passwords, "alice")
		return true
	}
	play(t, config, func(k *kit) {
		put := func(value string) (effect.Outcome, error) {
			return k.broker.Put(context.Background(), &command.Put{
				Key: "user/alice", Value: []byte(value), If: command.Always,
			})
		}
		if _, err := put("a"); !errors.Is(err, broker.ErrLevel) {
			t.Errorf("below the level of entries: %v", err)
		}
		k.stream.rise(t)
		if outcome, err := put("a"); outcome != effect.Applied || err != nil {
			t.Fatal(outcome, err)
		}
		alice, late := k.join("alice", mqtt.V5, as("alice", "a")), k.dial("late", mqtt.V5)
		k.stream.freeze()
		late.connect(as("alice", "a"))
		k.settle()
		k.stream.elsewhere(0, &command.Put{Key: "user/alice", If: command.Always})
		alice.gets("DISCONNECT 87", "closed")
		k.stream.resume()
		late.gets("CONNACK 87", "closed")
		if outcome, err := put(""); outcome != effect.Unknown || err != nil {
			t.Errorf("removed twice: %v, %v", outcome, err)
		}
	})
}

func TestABatchOfEntriesRechecksEachClientOnce(t *testing.T) {
	var checks atomic.Int64
	config := broker.Config{
		Logins: &fakeLogins{
			passwords:       nobody{},
			allowsAnonymous: func() bool { checks.Add(1); return true },
			entries:         func(*effect.KeyValue) bool { return true },
		},
	}
	play(t, config, func(k *kit) {
		k.join("client", mqtt.V5)
		checksFor := func(entries int) int64 {
			changed := effect.Result{Effects: []effect.Effect{{Kind: effect.Changed, KeyValue: &effect.KeyValue{}}}}
			checks.Store(0)
			_ = k.stream.Do(func(*replica.Machine) {
				k.broker.Applied(slices.Repeat([]effect.Result{changed}, entries))
			})
			return checks.Load()
		}

		if one, many := checksFor(1), checksFor(256); one == 0 || many != one {
			t.Errorf("the login is checked %d times for one entry, and %d times for a batch", one, many)
		}
	})
}
