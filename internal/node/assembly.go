package node

import (
	"context"
	"crypto/sha256"

	"github.com/foxmq/foxmq/internal/cluster/epoch"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/node/applier"
	"github.com/foxmq/foxmq/internal/node/recovery"
)

// assembled adapts a Node to the interface recovery.Node.
type assembled struct{ *Node }

func (n *Node) newAssembly() *recovery.Assembly {
	return recovery.New(recovery.Config{
		Node: assembled{n}, Self: n.cfg.Self, List: n.list, Founders: n.founders, Key: n.cfg.Key, First: n.cfg.Domain, Epoch: n.epoch, Domain: n.domain,
		Notes: n.notes, Durable: n.cfg.Disk != nil, Empty: n.found.Empty, Bare: n.bare(), Past: n.past(), Seeded: n.seeded(),
		Now: n.cfg.Now, Logger: n.cfg.Logger,
	})
}

// maxBeginning bounds the encoded size of a consensus snapshot without events, in bytes.
const maxBeginning = 4 << 10

// seeded returns the round of the last checkpoint if foxmq restore --new-cluster wrote it, and 0 otherwise. In the first epoch, only
// such a checkpoint has no events.
func (n *Node) seeded() uint64 {
	if n.epoch > 0 || len(n.found.Base) > maxBeginning {
		return 0
	}
	base, err := driver.DecodeSnapshot(n.found.Base, n.domain)
	if err != nil || len(base.Events) > 0 {
		return 0
	}
	return base.Round
}

func (n assembled) Picture() *driver.Status            { return n.picture.Load() }
func (n assembled) Note(notes *epoch.Notes) error      { return n.write(notes) }
func (n assembled) Learn(peer int, links []epoch.Link) { n.hearLinks(peer, links) }
func (n assembled) Wake()                              { n.wake() }
func (n assembled) Fail(err error)                     { n.fail(err) }

func (n assembled) Beginning(ctx context.Context) (round uint64, state [sha256.Size]byte, ok bool) {
	n.calls.Do(ctx, n.over, func(a *applier.Applier) {
		if ok = n.backlog.Bytes() == 0; ok { // with a backlog, the applier may be in the middle of a round
			p, _ := n.beginning(a)
			round, _ = a.Round()
			state = p.Digest()
		}
	})
	return round, state, ok
}

func (n assembled) AskStand(ctx context.Context, peer int, report []byte, limit int64) (answer []byte, old bool, err error) {
	answer, err = n.talk(ctx, peer, append([]byte{askStand}, report...), limit)
	return answer, unknown(err), err
}
