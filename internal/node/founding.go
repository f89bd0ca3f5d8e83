package node

import (
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/node/recovery"
)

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
