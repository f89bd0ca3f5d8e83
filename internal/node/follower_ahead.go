package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/node/transfer"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// errAhead ends a follower that has events which the members have lost.
var errAhead = fmt.Errorf("%w: the members have lost events that this follower has", ErrPast)

// lossCounts is for how long a member's loss counts. Losses that are further apart have different
// causes, and consensus tolerates each.
const lossCounts = time.Minute

// losses finds out whether a follower is ahead of the members. If all of them lose power, they may
// lose their last events, and decide those rounds again without a new epoch. Their votes would show
// that only many rounds later. So the follower asks each member that connects whether it has kept
// the events that it signed.
//
// The feed need not pause meanwhile. If the members have lost an event that the follower has applied,
// none of their new events descends from its latest judges, so it decides no further round.
//
// Concurrency: safe for use by many goroutines.
type losses struct {
	node *Node
	tips []chan []event.Tip // by slot, capacity 1: the member's newest events when it connected

	mu      sync.Mutex
	lostAt  []time.Time // by slot: when the member last admitted a loss; guarded by mu
	awaited []bool      // by slot: the member has come back, and not answered yet; guarded by mu
}

func newLosses(n *Node) *losses {
	l := &losses{node: n, lostAt: make([]time.Time, len(n.peers)), awaited: make([]bool, len(n.peers))}
	for range n.peers {
		l.tips = append(l.tips, make(chan []event.Tip, 1))
	}
	return l
}

// connected has a member asked about its events. Only the loop calls it.
func (l *losses) connected(slot int, tips []event.Tip) {
	select {
	case <-l.tips[slot]:
	default:
	}
	l.tips[slot] <- tips[max(0, len(tips)-transfer.MaxKeptTips):]
}

// watch asks a member whenever it has connected. It returns errAhead once more members have lost
// events than may fork.
func (l *losses) watch(ctx context.Context, slot int) error {
	// The first connection raises no doubt: a start or a change of members is ordered around it.
	for returned := false; ; returned = true {
		select {
		case <-ctx.Done():
			return nil
		case tips := <-l.tips[slot]:
			l.setAwaited(slot, returned)
			if l.hasLost(ctx, slot, tips) && l.record(slot) > l.node.ballots.Faults {
				return errAhead
			}
			l.setAwaited(slot, false)
		}
	}
}

// hasLost asks a member until it knows the answer or disconnects.
func (l *losses) hasLost(ctx context.Context, slot int, tips []event.Tip) bool {
	n := l.node
	request := (&transfer.KeptRequest{Domains: n.domains(), Tips: tips}).Append(nil)
	for {
		answer, err := transfer.Short(ctx, n.transport, slot, request, 1)
		if err == nil {
			return len(answer) == 1 && answer[0] == transfer.Lost
		}
		if !pace.Sleep(ctx, askSoonest) || !n.reaches(slot) {
			return false
		}
	}
}

// record notes a member's loss, and returns how many members have had one lately.
func (l *losses) record(slot int) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lostAt[slot] = time.Now()
	return container.Count(l.lostAt, func(at time.Time) bool { return time.Since(at) < lossCounts })
}

func (l *losses) setAwaited(slot int, awaited bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.awaited[slot] = awaited
}

// possible returns how many members have had a loss lately, or may be about to admit one.
func (l *losses) possible() (count int) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for slot, at := range l.lostAt {
		if l.awaited[slot] || time.Since(at) < lossCounts {
			count++
		}
	}
	return count
}

// domains returns the domains of all epochs up to the current one.
func (n *Node) domains() []event.Domain { return n.notes.Domains(n.cfg.Domain)[:n.epoch+1] }

// errUndecidedYet is the answer of a member that may still get events or transitions from its
// peers.
var errUndecidedYet = errors.New("this member is catching up, or has no quorum")

// serveKept is the member's end of losses.
func (n *Node) serveKept(request []byte, answer io.Writer) error {
	r, err := transfer.DecodeKeptRequest(request)
	if err != nil {
		return err
	}

	p, own := n.driverStatus.Load(), n.domains()
	common := min(len(own), len(r.Domains))
	verdict := byte(transfer.Kept)
	switch {
	case !slices.Equal(own[:common], r.Domains[:common]):
		verdict = transfer.Lost
	case len(own) > common: // the transitions tell the follower what to do
	case len(r.Domains) > common, p == nil, !takesPart(p.State):
		return errUndecidedYet
	case slices.ContainsFunc(r.Tips, n.hasLostOwn):
		verdict = transfer.Lost
	}

	_, err = answer.Write([]byte{verdict})
	return err
}

// hasLostOwn reports whether this member's chain of events goes on without an event that it signed.
func (n *Node) hasLostOwn(tip event.Tip) bool {
	newest := n.driverStatus.Load().Own
	if e := n.lastOwn.Load(); e != nil { // an event is sent before the status shows it
		newest = max(newest, e.Seq)
	}
	return tip.Seq > newest || n.feed.Contradicts(tip) || n.firstOwn.contradicts(tip)
}

// firstOwnKept is more events than a member makes between two syncs of its log.
const firstOwnKept = 4096

// firstEvents remembers a member's first events after its start, since they take the places of those
// that it has lost. A follower may ask when they have long left the feed.
//
// Concurrency: safe for use by many goroutines.
type firstEvents struct {
	mu   sync.Mutex
	tips []event.Tip // guarded by mu
}

func (f *firstEvents) add(e *event.Event) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if len(f.tips) < firstOwnKept {
		f.tips = append(f.tips, event.Tip{Seq: e.Seq, ID: e.ID()})
	}
}

// contradicts reports whether it has another event in the place of the tip, and not the tip.
func (f *firstEvents) contradicts(tip event.Tip) (other bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, own := range f.tips {
		if own.ID == tip.ID {
			return false
		}
		other = other || own.Seq == tip.Seq
	}
	return other
}
