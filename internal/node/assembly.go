package node

import (
	"context"
	"crypto/sha256"

	"github.com/foxmq/foxmq/internal/cluster/epoch"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/node/applier"
	"github.com/foxmq/foxmq/internal/node/recovery"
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
func (n recoveryNode) ReceiveLinks(peer int, links []epoch.Link) { n.receiveLinks(peer, links) }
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
	answer, err = n.requestShort(ctx, peer, append([]byte{askReport}, report...), limit)
	return answer, unsupported(err), err
}
