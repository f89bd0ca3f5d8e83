package node

import (
	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/consensus/driver"
)

// keyInUse is the reason that Ready gives when another process has made events with this node's key.
const keyInUse = "another process signs with this node's key"

// checkKeyInUse tells the driver that another process uses this node's key. It does so only if the transport has seen such a process,
// and the driver has received an event with this node's signature that it did not make.
func (l *loop) checkKeyInUse() {
	p := l.node.driverStatus.Load()
	if p != nil && p.Foreign && p.State != driver.Doubled && l.node.cfg.KeyInUse != nil && l.node.cfg.KeyInUse() {
		l.driver.KeyInUse()
	}
}

// logKeyInUse logs once that another process makes events with this node's key.
func (l *loop) logKeyInUse(d driver.Double) {
	if d.Seq == 0 || l.doubled {
		return
	}
	l.doubled = true
	l.node.cfg.Logger.Error(keyInUse+"; this node makes no more events until it restarts",
		zap.Int("shown_by", l.node.list.Members[d.Member].Number), zap.Uint64("event", d.Seq))
}
