package broker

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/util/fair"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// After a restore, nothing tells a repeated message at QoS 2 from an equal new one with the same
// packet identifier. A duplicate is better than a loss, so a restored member has the cluster free the
// backup's identifiers. That may have to wait for the machine level or for trust.toml. Meanwhile, the
// member treats them as free for its own clients.

// restoredIDs has the backup's packet identifiers that no message has used since. It never grows
// after it is listed. The apply goroutine owns the list and the map.
type restoredIDs struct {
	listed    sync.Once
	commands  []*command.FreePacketID
	bySession map[uint64]map[uint16]bool
}

// listRestoredIDs must be called after the node has caught up, and before it admits a client.
func (b *Broker) listRestoredIDs() {
	if b.config.BackupIndex == 0 {
		return
	}

	b.restored.listed.Do(func() {
		_ = b.config.State.Do(func(m *replica.Machine) { // fails only if the node has stopped
			b.restored.list(m.OldPacketIDs(b.config.BackupIndex))
		})
	})
}

func (r *restoredIDs) list(commands []*command.FreePacketID) {
	r.commands = commands
	r.bySession = map[uint64]map[uint16]bool{}
	for _, c := range commands {
		if r.bySession[c.Session] == nil {
			r.bySession[c.Session] = map[uint16]bool{}
		}
		r.bySession[c.Session][c.PacketID] = true
	}
}

// noteUse records that an identifier now belongs to a new message.
func (r *restoredIDs) noteUse(id command.KeptID) { delete(r.bySession[id.Session], id.PacketID) }

// pending returns the commands that a member may submit now, and whether all identifiers are free.
func (r *restoredIDs) pending(m *replica.Machine, member int) (allowed []command.Command, done bool) {
	r.commands = slices.DeleteFunc(r.commands, func(c *command.FreePacketID) bool {
		return !r.bySession[c.Session][c.PacketID] || m.PredictFree(member, c) == effect.Unknown
	})
	if len(r.commands) == 0 {
		r.list(nil)
		return nil, true
	}

	for _, c := range r.commands {
		if m.Level() >= level.ReusedPacketIDs && m.PredictFree(member, c) == effect.Applied {
			allowed = append(allowed, c)
		}
	}
	return allowed, false
}

// freeRestoredIDs runs until all identifiers of the backup are free, or ctx ends.
func (b *Broker) freeRestoredIDs(ctx context.Context) {
	if b.config.BackupIndex == 0 || !b.caughtUp() && !pace.Await(ctx, b.config.CaughtUp()) {
		return
	}
	b.listRestoredIDs()

	for {
		var allowed []command.Command
		var done bool
		_ = b.config.State.Do(func(m *replica.Machine) { // fails only if the node has stopped
			allowed, done = b.restored.pending(m, b.config.Node())
		})
		if done {
			b.config.FinishRestore()
			return
		}

		_, _ = b.Order(ctx, fair.Key{}, allowed...) // the next turn repeats what has failed
		if !pace.Sleep(ctx, time.Second) {
			return
		}
	}
}
