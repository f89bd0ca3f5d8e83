package replica_test

import (
	"fmt"
	"testing"

	"pgregory.net/rapid"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica"
)

// refreshed is a machine with the bridge b, and the bridge c in the part of any other publisher.
func refreshed(t rapid.TB, level int) *bridged {
	b := newBridged(t, level)
	b.expect(replica.Applied, 0, &replica.SetBridges{Specs: []replica.BridgeSpec{{Name: "b"}, {Name: "c"}}})
	b.expect(replica.Applied, 0, &replica.SteerBridge{Name: "b"})
	b.expect(replica.Applied, 0, &replica.SteerBridge{Name: "c"})
	return b
}

func (b *bridged) value(bridge int, name, payload string, r replica.Refresh) *replica.Import {
	s := b.live.Bridges().All[bridge]
	c := &replica.Import{
		Name: s.Name, Term: s.Term, Message: replica.Message{Topic: name, Payload: []byte(payload), Retain: true},
	}
	if c.Refresh = r; r != 0 {
		c.Since = s.InStepAt
	}
	return c
}

func TestRefreshWaitsForItsLevel(t *testing.T) {
	b := refreshed(t, level.Queues)
	b.expect(replica.Invalid, 0, b.value(0, "a", "x", replica.OneWay))
	b.expect(replica.Invalid, 0, b.steer(replica.InStep, 0))
	b.expect(replica.Applied, 0, b.value(0, "a", "x", 0))
	b.expect(replica.Applied, 0, b.value(1, "a", "y", 0)) // the twin could not load a record of the replaced value
}

func TestRefreshWithoutRoom(t *testing.T) {
	b := refreshed(t, level.Highest)
	for n := 0; b.apply(0, b.value(0, fmt.Sprint(n), "x", replica.OneWay)).Outcome == replica.Applied; n++ {
	}
	b.expect(replica.Full, 0, b.value(0, "late", "x", replica.OneWay))
	b.expect(replica.Applied, 0, b.value(0, "0", "", 0))
	b.expect(replica.Applied, 0, b.value(0, "late", "x", replica.OneWay))
}

// The oracle keeps both sides' values of one topic, and what has happened to them during
// the outage.
func TestRefreshAgainstOracle(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		b := refreshed(t, level.Highest)
		draw := func(label string, values ...string) string { return rapid.SampledFrom(values).Draw(t, label) }
		way := rapid.SampledFrom([]replica.Refresh{replica.OneWay, replica.TwoWay}).Draw(t, "way")
		ours, theirs := "x", "x"
		b.expect(replica.Applied, 0, b.value(0, "a", theirs, way))
		for range 6 {
			b.expect(replica.Applied, 0, b.steer(replica.InStep, 0))
			for range rapid.IntRange(0, 2).Draw(t, "while connected") {
				if draw("where", "here", "there") == "there" {
					theirs = draw("theirs", "x", "y", "z")
					ours = theirs
					b.expect(replica.Applied, 0, b.value(0, "a", ours, 0))
					continue
				}
				if ours = draw("ours", "x", "y", "z", ""); way == replica.TwoWay {
					theirs = ours
				}
				b.expect(replica.Applied, 0, b.value(1, "a", ours, 0))
			}
			if draw("end", "connection", "owner") == "owner" {
				b.expect(replica.Applied, 0, b.steer(replica.Advance, 0))
				b.restart(0)
				b.expect(replica.Applied, 0, &replica.SteerBridge{Name: "b"})
				b.expect(replica.Applied, 0, &replica.SteerBridge{Name: "c"})
			} else {
				b.expect(replica.Applied, 0, b.steer(replica.OutOfStep, 0))
			}
			before, newer := theirs, rapid.Bool().Draw(t, "published here during the outage")
			if theirs = draw("theirs after the outage", "x", "y", "z"); newer {
				ours = draw("ours during the outage", "x", "y", "z")
				b.expect(replica.Applied, 0, b.value(1, "a", ours, 0))
			}
			b.expect(replica.Applied, 0, b.steer(replica.Advance, 0))
			want := replica.Repeated
			if !newer && theirs != before && theirs != ours {
				want, ours = replica.Applied, theirs
			}
			b.expect(want, 0, b.value(0, "a", theirs, way))
			if way == replica.TwoWay {
				theirs = ours
			}
		}
	})
}
