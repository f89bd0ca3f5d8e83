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

	mu        sync.Mutex
	inquiries []inquiry // by slot; guarded by mu
}

// inquiry is what a member has said about its events.
type inquiry struct {
	lostAt   time.Time // when it last admitted a loss
	answered bool      // since it last connected
	awaited  bool      // it has connected, and not answered yet
	returned bool      // it has connected more than once
}

func (q inquiry) lostLately() bool { return time.Since(q.lostAt) < lossCounts }

func newLosses(n *Node) *losses {
	l := &losses{node: n, inquiries: make([]inquiry, len(n.peers))}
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
	var q inquiry
	for ; ; q.returned = true {
		select {
		case <-ctx.Done():
			return nil
		case tips := <-l.tips[slot]:
			q.awaited, q.answered = true, false
			l.record(slot, q)

			lost, answered := l.ask(ctx, slot, tips)
			q.awaited, q.answered = false, answered
			if lost {
				q.lostAt = time.Now()
			}
			l.record(slot, q)
		}

		if l.count(inquiry.lostLately) > l.node.ballots.Faults {
			return errAhead
		}
	}
}

// ask asks a member until it knows the answer or disconnects.
func (l *losses) ask(ctx context.Context, slot int, tips []event.Tip) (lost, answered bool) {
	n := l.node
	request := (&transfer.KeptRequest{Domains: n.domains(), Tips: tips}).Append(nil)
	for {
		answer, err := transfer.Short(ctx, n.transport, slot, request, 1)
		if err == nil {
			return len(answer) == 1 && answer[0] == transfer.Lost, true
		}
		if !pace.Sleep(ctx, askSoonest) || !l.isConnected(slot) {
			return false, false
		}
	}
}

// isConnected asks the transport, since the loop's status lags while the disk is slow.
func (l *losses) isConnected(slot int) bool {
	_, connected := l.node.transport.Link(slot)
	return connected
}

func (l *losses) record(slot int, q inquiry) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.inquiries[slot] = q
}

func (l *losses) count(counts func(inquiry) bool) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return container.Count(l.inquiries, counts)
}

// possible returns how many members have had a loss lately, or may be about to admit one. A first
// connection does not delay readiness: a start or a change of members is ordered around it.
func (l *losses) possible() int {
	return l.count(func(q inquiry) bool { return q.lostLately() || q.awaited && q.returned })
}

// ruledOut reports whether a correct member has lost no events lately, and those that may have can
// all be faulty. The answer of a member that has disconnected since does not count.
func (l *losses) ruledOut(faults int, isConnected func(slot int) bool) bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	var kept, doubtful int
	for slot, q := range l.inquiries {
		switch {
		case q.lostLately() || q.awaited:
			doubtful++
		case q.answered && isConnected(slot):
			kept++
		}
	}
	return kept > faults && doubtful <= faults
}

// awaitRuledOut waits until a checkpoint may be installed. A checkpoint replaces the events that
// show a loss, but not the history that they have led to.
func (l *losses) awaitRuledOut(ctx context.Context) error {
	n := l.node
	for first := true; !l.ruledOut(n.ballots.Faults, l.isConnected); first = false {
		if first {
			n.cfg.Logger.Info("the checkpoint waits until the members confirm that they have kept their events")
		}
		if !pace.Sleep(ctx, askSoonest) {
			return context.Cause(ctx)
		}
	}
	return nil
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
