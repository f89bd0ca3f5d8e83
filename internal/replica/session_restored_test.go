package replica_test

import (
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
)

func TestFreePacketIDFreesOnlyWhatWasListed(t *testing.T) {
	w := newTown(t, level.ReusedPacketIDs-1, func(*limit.Limits) {})
	expect := func(cmd command.Command, want effect.Outcome) {
		t.Helper()
		if got := w.do(cmd).Outcome; got != want {
			t.Fatalf("%+v: %v, want %v", cmd, got, want)
		}
	}

	v := w.resident("eve")
	publish := &command.Publish{Connection: v.number, PacketID: 300, Message: command.Message{Topic: "t", QoS: 2}}
	expect(publish, effect.Applied)
	free := w.OldPacketIDs(w.Index())[0]
	expect(free, effect.Invalid)
	w.raise(level.Highest)

	other := *free
	other.Session++
	expect(&other, effect.Unknown)
	expect(free, effect.Applied)
	w.reload()

	publish.Checksum = 7
	expect(publish, effect.Applied)
	expect(free, effect.Unknown)
	expect(publish, effect.Repeated)
}

func TestFreePacketIDNeedsTheRightToServeTheUser(t *testing.T) {
	s := newTestbed(t)
	connect := connectAs(1, "dispatcher", "open")
	connect.Expiry = 60
	s.allow(onBase, connect)
	s.allow(onBase, &command.Publish{Connection: 1, PacketID: 1, Message: command.Message{Topic: "t", QoS: 2}})
	s.enact()

	free := s.OldPacketIDs(s.Index())[0]
	if s.PredictFree(onRobot1, free) != effect.Forbidden || s.PredictFree(onBase, free) != effect.Applied {
		t.Error("PredictFree differs from the gate")
	}
	s.forbid(onRobot1, free)
	s.allow(onBase, free)
}
