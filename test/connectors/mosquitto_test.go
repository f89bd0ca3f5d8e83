package connectors

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/remotes"
)

// settled waits until the bridge has subscribed to a filter and has its retained messages.
func (b *bridge) settled(filter string) {
	b.t.Helper()
	kit.Await(b.t, "the session to settle", func() bool {
		note := b.Get()
		return strings.Contains(note, `"`+filter+`"`) && !strings.Contains(note, "unsure") &&
			!strings.Contains(note, "replaying")
	})
}

func TestStoredAndNewRetainedMessages(t *testing.T) {
	each(t, "mqtt mqtt3", func(t *testing.T, s *remotes.MosquittoServer, b *bridge) {
		want := slices.Repeat([]string{"stored"}, 100) // more than Mosquitto sends at once in MQTT 3
		for n := range want {
			kit.Publish(t, s.Client, fmt.Sprint("in/", n), "stored", 1, true)
		}
		b.from("in/#")
		conn, stop := b.receive()
		kit.Publish(t, s.Client, "in/0", "soon", 1, true)
		b.expect(append(want, "soon")...)
		b.settled("in/#")
		own := record(1)
		own.Target = "in/own"
		send(t, conn, own)
		stop()
		kit.Publish(t, s.Client, "in/1", "meanwhile", 1, true)
		b.receive()
		b.settled("in/#")
		for _, m := range b.expect(append(want, "soon", "meanwhile")...) {
			equal(t, []bool{m.Retain, m.Stored}, []bool{true, string(m.Payload) == "stored"})
		}
		equal(t, s.Subscribes("in/#"), 1)
	})
}

func TestTheSessionFollowsTheFilters(t *testing.T) {
	each(t, "mqtt", func(t *testing.T, s *remotes.MosquittoServer, b *bridge) {
		b.from("kept", "removed")
		_, stop := b.receive()
		b.settled("removed")
		stop()
		b.from("kept", "added")
		b.receive()
		b.settled("added")
		for _, name := range []string{"removed", "kept", "added"} {
			s.Put(name, name)
		}
		b.expect("kept", "added")
		equal(t, s.Subscribes("kept"), 1)
	})
}

// An owner dies after its CONNECT, which has replaced a lost session with an empty one.
func TestAnEmptySessionIsNoticed(t *testing.T) {
	each(t, "mqtt", func(t *testing.T, s *remotes.MosquittoServer, b *bridge) {
		b.from("in")
		b.dial().Close()
		b.dial().Close()
		kit.Dial(t, s.Direct, client.Options{ClientID: b.ID(), SessionExpiry: 3600}).Disconnect()
		b.receive()
		b.settled("in")
		s.Put("in", "a")
		b.expect("a")
	})
}

// dyingInbox orders messages, and fails before they are acknowledged.
type dyingInbox struct{ *bridge }

func (d dyingInbox) Take(ctx context.Context, messages []connector.Incoming) error {
	return errors.Join(d.bridge.Take(ctx, messages), errors.New("died"))
}

func TestARepetitionKeepsItsID(t *testing.T) {
	each(t, "mqtt mqtt3", func(t *testing.T, s *remotes.MosquittoServer, b *bridge) {
		b.from("in")
		conn := b.dial()
		s.Put("in", "same")
		fails(t, conn.Receive(kit.Context(t), dyingInbox{b}), "died")
		conn.Close()
		s.Put("in", "same")
		b.receive()
		m := b.expect("same", "same", "same")
		equal(t, m[1].Properties, m[0].Properties)
		equal(t, slices.Equal(m[2].Properties, m[0].Properties), false)
	})
}

func TestTextsThatWouldCloseTheConnection(t *testing.T) {
	each(t, "mqtt", func(t *testing.T, s *remotes.MosquittoServer, b *bridge) {
		conn, batch := b.dial(), records(1, 5)
		batch[0].Target, batch[1].Target, batch[2].Properties = "a\tb", "\uffff",
			mqtt.UserProperties{}.Add("lines", "a\nb")
		equal(t, send(t, conn, batch[:4]...), []uint64{1, 2, 3})
		arrived(t, s, batch[3])
		batch[4].Target = strings.Repeat("a/", 300) // too many levels
		outcomes, err := conn.Send(kit.Context(t), batch[4:], connector.RecordID{})
		if !connector.Refused(outcomes[0]) {
			t.Errorf("got %v and %v, want a refusal", outcomes, err)
		}
	})
}

func TestALargeStoreBeforeTheNextFilter(t *testing.T) {
	each(t, "mqtt", func(t *testing.T, s *remotes.MosquittoServer, b *bridge) {
		want := slices.Repeat([]string{"stored"}, connector.BatchSize+1)
		for n := range want {
			kit.Publish(t, s.Client, fmt.Sprint("in/", n), "stored", 0, true)
		}
		kit.Publish(t, s.Client, "next", "last", 1, true)
		b.from("in/#", "next")
		b.receive()
		b.expect(append(want, "last")...)
	})
}
