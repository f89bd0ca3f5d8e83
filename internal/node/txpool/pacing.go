package txpool

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/util/fair"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// The limit of Fill follows the rate of the node's link. A thin link would need many minutes for a
// full pool, so the pool counts as crowded much earlier, and then holds back the clients that have
// filled it.
const (
	// fastLimit is the limit from which the link may be arbitrarily fast, so the pool is
	// never crowded.
	fastLimit = 1 << 20
	// crowdedEvents is how many full events make the pool crowded. The link needs 10 to 20 s
	// for them.
	crowdedEvents = 256
	// leastCrowded is how many bytes never make the pool crowded. The broker may stop reading a
	// client that is held back, and then cannot answer its pings. A short burst should not
	// cause that.
	leastCrowded = 1 << 20
	// A client is held back only if it has at least one in heavyShare of the bytes that make
	// a crowd.
	heavyShare = 16
	// lightCost is how many bytes, with overhead, a client may have waiting and still use
	// the reserve.
	lightCost = 4 << 10
	// The reserve is one in reserveShare of the pool's capacity, and comes on top of it.
	reserveShare = 32
	// creditEvents is the head start (see credit) in full events.
	creditEvents = 2
	// quorumPoll is how often a client that is held back checks that the node still has a quorum.
	quorumPoll = 250 * time.Millisecond
)

// pacing adapts the pool to the node's link.
type pacing struct {
	quorum  func() bool // see Pace
	crowded atomic.Bool // the pool holds more than enough; written under Pool.mu

	enough int                      // in bytes; 0 unless it is below the pool's capacity; guarded by Pool.mu
	held   map[fair.Key]pace.Signal // closed when the client may go on; guarded by Pool.mu
}

// Pace makes the pool hold back heavy publishers on a thin link, for as long as quorum returns
// true. A node without a quorum buffers as much as it can. Call Pace before the pool is used.
func (p *Pool) Pace(quorum func() bool) { p.pacing.quorum = quorum }

// followLimit adapts the pool to the limit of the event that is being filled. The caller holds mu.
func (p *Pool) followLimit(limit int) {
	limit = min(max(limit, leastLimit), fastLimit)
	p.waiting.LimitCredit(creditEvents * int64(limit))

	p.pacing.enough = max(crowdedEvents*limit, leastCrowded)
	if limit == fastLimit || int64(p.pacing.enough) >= p.room.usable.Load() {
		p.pacing.enough = 0
	}
	p.updateCrowded()

	for from, released := range p.pacing.held {
		if !p.isHeavy(from) {
			close(released)
			delete(p.pacing.held, from)
		}
	}
}

// updateCrowded updates the flag that saves submitters the lock on a fast link. The caller
// holds mu.
func (p *Pool) updateCrowded() {
	crowded := p.pacing.enough > 0 && p.bytes > p.pacing.enough
	if p.pacing.crowded.Load() != crowded {
		p.pacing.crowded.Store(crowded)
	}
}

// isHeavy reports whether the client has a large share of a crowded pool. Its first command does
// not count, so one long message does not hold it back. The caller holds mu.
func (p *Pool) isHeavy(from fair.Key) bool {
	first, all := p.waiting.Costs(from)
	return p.pacing.crowded.Load() && all-first >= int64(p.pacing.enough/heavyShare)
}

// holdBack returns nil if the client may submit the command now, and otherwise a signal to
// wait for.
func (p *Pool) holdBack(from fair.Key, cmd command.Command) pace.Signal {
	if !p.pacing.crowded.Load() {
		return nil
	}
	if _, publish := cmd.(*command.Publish); !publish || p.stopped.Load() || !p.pacing.quorum() {
		return nil
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.isHeavy(from) {
		return nil
	}
	if p.pacing.held[from] == nil {
		p.pacing.held[from] = pace.NewSignal()
	}
	return p.pacing.held[from]
}

// awaitRelease waits while the client is held back, or until ctx is done.
func (p *Pool) awaitRelease(ctx context.Context, from fair.Key, cmd command.Command) error {
	for {
		released := p.holdBack(from, cmd)
		if released == nil {
			return nil
		}
		if !released.Wait(ctx, quorumPoll) {
			return ctx.Err()
		}
	}
}

// takeReserve takes room in a crowded pool for a client that sends little, and reports whether it
// did. Many clients or a lost quorum can still fill the pool, and a long message frees its room
// only when all of it has been applied.
func (p *Pool) takeReserve(from fair.Key, cost int64) bool {
	// What Keep keeps may fill the pool, and waits until the node's own commands are applied.
	if from == (fair.Key{}) && p.keeps.Load() > 0 {
		return p.room.all.Overdraw(cost, max(lightCost, p.room.usable.Load()/reserveShare))
	}

	if !p.pacing.crowded.Load() || !p.pacing.quorum() {
		return false
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	_, waiting := p.waiting.Costs(from)
	if waiting+cost > lightCost || p.unsettled[from] != nil { // Costs leaves out what is kept
		return false
	}
	return p.room.all.Overdraw(cost, p.room.usable.Load()/reserveShare)
}
