package node

import (
	"context"
	"crypto/sha256"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/cluster/epoch"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/node/applier"
	"github.com/foxmq/foxmq/internal/node/recovery"
	"github.com/foxmq/foxmq/internal/node/transfer"
	"github.com/foxmq/foxmq/internal/util/codec"
)

// recoveryNode adapts a Node to the interface recovery.Node.
type recoveryNode struct{ *Node }

func (n *Node) newRecovery() *recovery.Coordinator {
	return recovery.New(recovery.Config{
		Node: recoveryNode{n}, Self: n.cfg.Self, List: n.list, Founders: n.founders, Key: n.cfg.Key, First: n.cfg.Domain, Epoch: n.epoch, Domain: n.domain,
		Notes: n.notes, Durable: n.cfg.Disk != nil, Empty: n.recovered.Empty, LacksState: n.lacksState(), Past: n.lostDataPath(), NewClusterRound: n.newClusterRound(),
		Now: n.cfg.Now, Logger: n.cfg.Logger,
	})
}

// maxEmptySnapshot bounds the encoded size of a consensus snapshot without events, in bytes.
const maxEmptySnapshot = 4 << 10

// newClusterRound returns the round of the last checkpoint if foxmq restore --new-cluster wrote it, and 0 otherwise. In the first epoch, only
// such a checkpoint has no events.
func (n *Node) newClusterRound() uint64 {
	if n.epoch > 0 || len(n.recovered.Base) > maxEmptySnapshot {
		return 0
	}
	base, err := driver.DecodeSnapshot(n.recovered.Base, n.domain)
	if err != nil || len(base.Events) > 0 {
		return 0
	}
	return base.Round
}

func (n recoveryNode) DriverStatus() *driver.Status              { return n.driverStatus.Load() }
func (n recoveryNode) WriteNotes(notes *epoch.Notes) error       { return n.writeNotes(notes) }
func (n recoveryNode) ReceiveLinks(peer int, links []epoch.Link) { n.links.receive(peer, links) }
func (n recoveryNode) Wake()                                     { n.wake() }
func (n recoveryNode) Fail(err error)                            { n.fail(err) }

func (n recoveryNode) NextEpochStart(ctx context.Context) (round uint64, state [sha256.Size]byte, ok bool) {
	n.calls.Do(ctx, n.done, func(a *applier.Applier) {
		if ok = n.backlog.Bytes() == 0; ok { // with a backlog, the applier may be in the middle of a round
			p, _ := n.nextEpochStart(a)
			round, _ = a.Round()
			state = p.Digest()
		}
	})
	return round, state, ok
}

func (n recoveryNode) ExchangeReports(ctx context.Context, peer int, report []byte, limit int64) (answer []byte, old bool, err error) {
	answer, err = transfer.Short(ctx, n.transport, peer, append([]byte{transfer.AskReport}, report...), limit)
	return answer, transfer.Refused(err, codec.ErrMalformed), err
}

// Absent returns the members for which this node waits before it founds the cluster.
func (n *Node) Absent() []int {
	if p := n.driverStatus.Load(); p != nil {
		return p.Absent
	}
	return nil
}

// Found lets the node go on without the members that it waits for, and returns them. See recovery.Coordinator.Found.
func (n *Node) Found() (without []int, err error) { return n.recovery.Found() }

// foundingPatience is how long a node waits before it logs which members are missing. The nodes of a new cluster seldom start
// together.
const foundingPatience = int64(5 * time.Second)

// foundingLog logs once which members a node waits for to found a cluster.
type foundingLog struct {
	due  int64 // when to log; 0: the node does not wait
	done bool
}

// logIfDue logs the absent members once foundingPatience has passed.
func (f *foundingLog) logIfDue(absent []int, now int64, log *zap.Logger) {
	switch {
	case len(absent) == 0 || f.done:
		f.due = 0
	case f.due == 0:
		f.due = now + foundingPatience
	case now >= f.due:
		f.due, f.done = 0, true
		log.Warn("waiting for all members to found the cluster", zap.Ints("missing_members", absent),
			zap.String("hint", strings.TrimPrefix(recovery.HowToFound, "; ")))
	}
}
