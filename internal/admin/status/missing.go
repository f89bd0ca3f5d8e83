package status

import (
	"context"
	"fmt"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/node"
)

// missingAfter is how long after its start a node says who is missing, if it has no quorum by then.
const missingAfter = 1500 * time.Millisecond

// TellMissing says once, soon after the node has read its disk, why nothing is ordered yet.
func TellMissing(ctx context.Context, n *node.Host, l *membership.List, log *zap.Logger) {
	look := time.NewTicker(missingAfter)
	defer look.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-look.C:
		}
		if n.Restored() {
			if text := missing(n.Status(), l); text != "" {
				log.Warn(text, zap.String("hint", "start them, or let UDP pass to their addresses"))
			}
			return
		}
	}
}

// missing names the members that a node needs for a quorum and does not reach; "" if it reaches enough, or is no member
// of that list.
func missing(s node.Status, l *membership.List) string {
	needed := event.Members(s.Members).Quorum()
	if s.Connected+1 >= needed || s.List.Number > l.Number || len(s.Peers) == s.Members {
		return ""
	}
	var absent []string
	for _, p := range s.Peers {
		if !p.Connected {
			absent = append(absent, fmt.Sprintf("node %d (%s)", p.Member, l.Members[l.Place(p.Member)].Addr))
		}
	}
	verb := "are"
	if s.Connected == 0 {
		verb = "is"
	}
	return fmt.Sprintf("%d of %d nodes %s up, %d are needed; missing: %s", s.Connected+1, s.Members, verb, needed, strings.Join(absent, ", "))
}
