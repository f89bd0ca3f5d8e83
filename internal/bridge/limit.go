package bridge

import (
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/bridge/spec"
	"github.com/foxmq/foxmq/internal/replica/bridges"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// backlog returns how many bytes of history this node keeps for a bridge.
func (b *Bridges) backlog(s *bridges.Bridge) int64 {
	if !s.Sends {
		return 0
	}
	return b.cfg.History.Bytes(s.Position)
}

// room returns how large the backlog may grow on this node without a loss: to the bridge's limit,
// or as far as the disk holds it. It is never so small that a bridge which keeps up would fill it.
func (r *runner) room() int64 {
	return min(r.plan.Limit.Bytes(), max(r.cfg.History.BacklogCapacity(), spec.MinLimit))
}

// atLimit is what a configuration does at its limit.
type atLimit struct {
	config  string
	refuses bool
}

// promiseBacklogs tells the history which backlog a full disk must spare. That cannot wait for the
// runners, since the history is trimmed from the node's start on.
func (b *Bridges) promiseBacklogs(view *bridges.View) {
	if b.follows() {
		return
	}
	if b.atLimit == nil || len(b.atLimit) > len(view.All) {
		b.atLimit = map[string]atLimit{}
	}

	var first uint64
	for i := range view.All {
		s := &view.All[i]
		if b.atLimit[s.Name].config != s.Config {
			plan, err := spec.Of(&s.BridgeSpec)
			b.atLimit[s.Name] = atLimit{config: s.Config, refuses: err != nil || plan.AtLimit == spec.Refuse}
		}
		if s.Sends && b.atLimit[s.Name].refuses && (first == 0 || s.Position < first) {
			first = s.Position
		}
	}
	b.cfg.History.Promise(first)
}

// watchBacklog enforces the backlog limit and logs skipped parts of the stream. It runs on every
// node, since a bridge may have no owner.
func (r *runner) watchBacklog(ctx context.Context) {
	limit := r.plan.Limit.Bytes()
	lost := r.state().Lost
	warned := false
	var over excess
	for r.spec.Sends && pace.Sleep(ctx, tick) {
		s := r.state()
		bytes, room := r.bridges.backlog(s), r.room()
		r.halfFull.Store(bytes > room/2)
		r.countExpired(r.skipped.Swap(0))
		if s.Lost > lost {
			l := lossOf(s.Losses[len(s.Losses)-1])
			r.log.Warn("bridge skipped part of the stream",
				zap.Uint64("first", l.First), zap.Uint64("last", l.Last), zap.String("cause", l.Cause))
		}
		if bytes > room/2 && !warned {
			r.log.Warn("bridge's backlog exceeds half of its limit",
				zap.Int64("bytes", bytes), zap.Int64("limit", limit), zap.Int64("room", room))
		}
		lost, warned = s.Lost, bytes > room/2 || warned && bytes > room/4

		// One node's small disk is no reason to skip what the others still have.
		switch full := bytes > limit && over.lasts(s.Position, r.cfg.History.Within(limit)); {
		case r.plan.AtLimit == spec.Refuse:
			r.refuseIfFull(bytes, room)
		case !r.bridges.administers():
			if full {
				r.releaseOldest(limit)
			}
		case (full || r.keptFrom.Load() > s.Position) && r.bridges.ready():
			r.steer(ctx, command.SteerBridge{
				Action: command.Skip,
				Index:  max(r.keptFrom.Load(), r.cfg.History.Within(limit-limit/16)),
				Cause:  command.AtLimit,
			})
		}
	}
}

// excessGrace is how long a bridge has to get past what exceeds its limit. One large message or a
// burst, on any topic, can fill the backlog of a bridge that keeps up.
const excessGrace = time.Second

// excess is the part of a backlog that was found to exceed the limit.
type excess struct {
	end   uint64 // the first index after it
	since time.Time
}

// lasts reports whether a bridge has failed to get past an excess in time. Once it is past, the part
// from its position up to end is the next excess.
func (e *excess) lasts(position, end uint64) bool {
	if position >= e.end {
		*e = excess{end: end, since: time.Now()}
	}
	return time.Since(e.since) >= excessGrace
}

// passingBacklog is the size of a backlog that a bridge has although it keeps up.
const passingBacklog = 64 << 10

// refuseIfFull opens or closes the bridge's topics to this node's publishers.
func (r *runner) refuseIfFull(bytes, room int64) {
	full := bytes > room || bytes > passingBacklog && r.cfg.History.PromiseAtRisk()
	if r.refusing.Swap(full) == full {
		return
	}

	r.cfg.RefusingChanged()
	if full {
		r.log.Warn("bridge's backlog is at its limit; refusing its topics",
			zap.Int64("limit", r.plan.Limit.Bytes()), zap.Int64("room", room))
	}
}

// Skips reports whether a bridge does without the messages on an unordered topic for now. Nothing can
// be removed from the middle of a backlog, so its second half is kept for messages without a max-age.
func (b *Bridges) Skips(name, topic string) bool {
	for _, r := range *b.runners.Load() {
		if r.spec.Name == name {
			return r.skips(topic)
		}
	}
	return false
}

// CountSkipped counts a message that bypasses the stream as expired, for each bridge that skips it.
func (b *Bridges) CountSkipped(topic string) {
	for _, r := range *b.runners.Load() {
		if r.skips(topic) {
			r.skipped.Add(1)
		}
	}
}

func (r *runner) skips(topic string) bool {
	if !r.halfFull.Load() {
		return false
	}
	rule := r.plan.Match(topic)
	return rule != nil && rule.MaxAge.Duration() > 0
}

// releaseOldest lets the history delete what exceeds a bridge's limit, on a node that may not skip it.
// The bridge's position stays, and the next administrator that runs records the loss.
func (r *runner) releaseOldest(limit int64) {
	r.keptFrom.Store(max(r.keptFrom.Load(), r.cfg.History.Within(limit)))

	// The bridges share one history. A bridge that is added later begins after this index.
	first := r.keptFrom.Load()
	runners := *r.bridges.runners.Load()
	for i, s := range r.bridges.view.Load().All {
		needed := s.Position
		if i < len(runners) && runners[i].spec.Config == s.Config {
			needed = max(needed, runners[i].keptFrom.Load())
		}
		if s.Sends {
			first = min(first, needed)
		}
	}
	r.bridges.keptFrom.Store(first)
}

// watchGaps moves the bridge past a part of the stream that no member has, as after a restore.
// Otherwise no node could run the bridge.
func (r *runner) watchGaps(ctx context.Context) {
	for r.spec.Sends && pace.Sleep(ctx, time.Second) {
		if s := r.state(); s.Term == 0 && r.bridges.administers() {
			if to := r.gapEnd(ctx, s.Position); to > s.Position {
				r.steer(ctx, command.SteerBridge{Action: command.Skip, Index: to, Cause: command.Gone})
			}
		}
	}
}

// gapEnd returns the first index, at or after from, that some member has or may still get. It
// returns from unless all members answer.
func (r *runner) gapEnd(ctx context.Context, from uint64) uint64 {
	to := r.available(from)
	if to == from {
		return from
	}
	answers, silent := r.bridges.status.All(ctx, &statusRequest{From: from})
	for _, a := range answers {
		theirs := find(a.Value, r.spec.Name)
		to = min(to, theirs.Available)
		if theirs.Place != from {
			return from
		}
	}
	if len(silent) > 0 {
		return from
	}
	return to
}

// available returns the first stream index, at or after position, that this node's history has or
// that the stream has yet to reach. While this node may still fetch anything from position on, it
// returns position, so that nothing is skipped.
func (r *runner) available(position uint64) uint64 {
	if r.cfg.History.Fetching(position) {
		return position
	}
	next := r.cfg.History.Last() + 1
	for _, have := range r.cfg.History.Ranges() {
		if have.Last >= position {
			return max(position, have.First)
		}
	}
	return max(position, next)
}
