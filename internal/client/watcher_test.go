package client

import (
	"slices"
	"testing"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

func TestAWatcherCatchesUp(t *testing.T) {
	w, conn := &Watcher{ready: make(chan struct{}), told: values{}}, &Client{}
	retain := func(name, payload string) {
		p := mqtt.Publish{Topic: name, Payload: []byte(payload), Retain: true, SubscriptionIDs: []uint32{1}}
		w.receive(conn, &p)
	}
	expect := func(want ...string) {
		t.Helper()
		var got []string
		for v := w.take(); v != nil; v = w.take() {
			got = append(got, v.Topic+"="+string(v.Payload))
		}
		if !slices.Equal(got, want) {
			t.Fatalf("got %q, want %q", got[:min(len(got), 9)], want)
		}
	}

	// The first connection ends before its snapshot is complete.
	retain("outdated", "1")
	conn = &Client{}
	retain("a", "1")
	retain("b", "1")
	expect()
	retain(topic.Snapshot, "{}")
	expect("a=1", "b=1", "=")

	// A caller that falls too far behind gets only the differences.
	retain("a", "")
	for range maxChanges {
		retain("c", "1")
	}
	retain("c", "2")
	expect("a=", "c=2", "=")
	retain("c", "3")
	expect("c=3")
}
