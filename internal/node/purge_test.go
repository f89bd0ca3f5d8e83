package node

import (
	"context"
	"crypto/sha256"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/node/checkpoint"
)

// purgeable is a disk that only remembers its last purge.
type purgeable struct {
	flaky
	mark uint64
}

func (d *purgeable) Purge(_ context.Context, mark uint64) error { d.mark = mark; return nil }
func (d *purgeable) Aside() []string                            { return nil }

// TestPurgeWaitsForACertificate: one member is down, and another has helped to decide the rounds
// but has not voted. If the log were purged now, the first could never come back. Nothing is
// ordered during the wait.
func TestPurgeWaitsForACertificate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := &purgeable{}
		n := newTestNode(t, 4, func(c *Config) { c.Disk = disk })
		n.driverStatus.Store(&driver.Status{State: driver.Active})
		kept := checkpoint.OwnVote{Round: 64, Digest: [sha256.Size]byte{'A'}}
		vote := func(member int) { n.ballots.Add(event.Vote{Creator: member, Round: kept.Round, Digest: kept.Digest}) }
		n.checkpointer.last.Store(&kept)
		vote(0)
		vote(1)
		p := &purger{node: n, erasure: 7, round: 10, began: time.Now()}
		p.committed(&driver.Snapshot{Snapshot: consensus.Snapshot{Round: kept.Round}})
		time.Sleep(purgeGrace)
		p.step(t.Context())
		if pending, _ := n.pool.Load(); disk.mark != 0 || pending > 0 {
			t.Fatalf("with two votes: mark %d, and %d transactions submitted", disk.mark, pending)
		}
		vote(2)
		if p.step(t.Context()); disk.mark != 7 {
			t.Errorf("with three votes: mark %d", disk.mark)
		}
	})
}
