package replica_test

import (
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica"
)

func TestAPacketIDKeepsItsChecksum(t *testing.T) {
	w := newTown(t, level.ReusedPacketIDs-1, func(*replica.Limits) {})
	v := w.resident("eve")
	publish := func(id uint16, sum uint32, want replica.Outcome) {
		t.Helper()
		msg := replica.Message{Topic: "t", QoS: 2}
		res := w.do(&replica.Publish{Connection: v.number, PacketID: id, Checksum: sum, Message: msg})
		if res.Outcome != want {
			t.Fatalf("id %d: %v, want %v", id, res.Outcome, want)
		}
	}

	publish(1, 10, replica.Invalid)
	publish(1, 0, replica.Applied)
	w.raise(level.Highest)
	publish(1, 10, replica.Repeated)

	for _, id := range []uint16{65535, 4, 2, 256, 3} {
		publish(id, 10*uint32(id), replica.Applied)
	}
	publish(2, 99, replica.Repeated)
	w.reload()
	w.do(&replica.Release{Connection: v.number, PacketID: 3})

	// Without room, only the checksum is left out.
	w.do(quotaOf("eve", replica.PoolWillBytes, 0))
	publish(3, 31, replica.Applied)

	w.Resettle(4)
	w.reload()
	for _, m := range []*replica.Machine{w.Machine, w.twin} {
		r := m.Resumption(v.id)
		for id, want := range map[uint16]uint32{1: 0, 2: 20, 3: 0, 4: 40, 256: 2560, 65535: 655350} {
			if got := r.Checksums.Of(id); got != want || !r.Unreleased.Has(id) {
				t.Errorf("id %d is free or has the checksum %d, want %d", id, got, want)
			}
		}
		if got := m.ViewAccount(replica.UserNamed("eve")).Held[replica.PoolWillBytes]; got != 4*32 {
			t.Errorf("four checksums count %d bytes", got)
		}
	}
}
