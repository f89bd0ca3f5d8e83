package replica_test

import (
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica"
)

func TestFreePacketIDFreesOnlyWhatWasListed(t *testing.T) {
	w := newTown(t, level.ReusedPacketIDs-1, func(*replica.Limits) {})
	expect := func(cmd replica.Command, want replica.Outcome) {
		t.Helper()
		if got := w.do(cmd).Outcome; got != want {
			t.Fatalf("%+v: %v, want %v", cmd, got, want)
		}
	}

	v := w.resident("eve")
	publish := &replica.Publish{Connection: v.number, PacketID: 300, Message: replica.Message{Topic: "t", QoS: 2}}
	expect(publish, replica.Applied)
	free := w.OldPacketIDs(w.Index())[0]
	expect(free, replica.Invalid)
	w.raise(level.Highest)

	other := *free
	other.Session++
	expect(&other, replica.Unknown)
	expect(free, replica.Applied)
	w.reload()

	publish.Checksum = 7
	expect(publish, replica.Applied)
	expect(free, replica.Unknown)
	expect(publish, replica.Repeated)
}

func TestFreePacketIDNeedsTheRightToServeTheUser(t *testing.T) {
	s := newSite(t)
	connect := connectAs(1, "dispatcher", "open")
	connect.Expiry = 60
	s.allow(onBase, connect)
	s.allow(onBase, &replica.Publish{Connection: 1, PacketID: 1, Message: replica.Message{Topic: "t", QoS: 2}})
	s.enact()

	free := s.OldPacketIDs(s.Index())[0]
	if s.PredictFree(onRobot1, free) != replica.Forbidden || s.PredictFree(onBase, free) != replica.Applied {
		t.Error("PredictFree differs from the gate")
	}
	s.forbid(onRobot1, free)
	s.allow(onBase, free)
}
