package unordered

import (
	"context"
	"time"
)

// Publishers that outrun a fast link wait for it, so that nothing is lost. A slow one drops instead.
// A link pays for their waiting with what it carries: that earns it slack, and the time in which its
// queue is crowded uses slack up. So whatever the other node does, it cannot hold them below fastRate.
const (
	// fastRate is the bytes that earn a second. A message counts messageWork more than its size,
	// since processors limit the rate of small ones.
	fastRate    = 4 << 20
	messageWork = 256

	// A link must be so many times as fast for publishers that have other receivers too, and again
	// if it is paced or leads to a follower.
	strictFactor = 4

	// maxSlack bounds what a link can save or owe. While it is not crowded, it also earns
	// 1/restShare of the time, for the start of the next burst.
	maxSlack  = 500 * time.Millisecond
	restShare = 10

	// A link that has taken nothing for drainTime is not awaited, whatever its slack.
	drainTime = 250 * time.Millisecond

	// crowdedBytes is the size from which a queue pauses its heavy publishers.
	crowdedBytes = 1 << 20
)

// pauses is the part of a queue that decides whether publishers wait.
type pauses struct {
	slack   time.Duration
	charged time.Duration // when slack was updated
	strict  bool          // the link is paced, or leads to a follower
	moved   time.Duration // when the link last took batches, or had none to take
	idle    bool          // the link has found the queue empty
	waiting int           // publishers

	// heldBack is when publishers last waited. Batches age from then on, as if they had waited too.
	heldBack time.Duration
}

func (p *pauses) addSlack(d time.Duration) { p.slack = min(max(p.slack+d, -maxSlack), maxSlack) }

// earn adds the slack for a batch that the link has taken.
func (p *pauses) earn(b *batch) {
	work := time.Duration(b.size()) + time.Duration(b.count)*messageWork
	if b.hasOthers {
		work /= strictFactor
	}
	p.addSlack(work * time.Second / fastRate)
}

// price returns the seconds of slack that a crowded second uses up.
func (p *pauses) price() time.Duration {
	if p.strict {
		return strictFactor
	}
	return 1
}

// longestPause returns for how long publishers may wait if the link takes nothing more. Unless that
// is positive, the link is slow.
func (p *pauses) longestPause() time.Duration {
	return min(p.slack/p.price(), p.moved+drainTime-p.charged)
}

// charge updates the slack for the time that has passed. Call it before the queue changes.
func (q *queue) charge(now time.Duration) {
	passed := max(0, now-q.charged)
	q.charged += passed

	if q.waiting > 0 {
		q.heldBack = q.charged
	}

	// Pauses keep the queue just below the limit, and that time must count too.
	if q.waiting > 0 || q.bytes > q.crowdedAt()/2 {
		q.addSlack(-passed * q.price())
	} else {
		q.addSlack(passed / restShare)
	}
}

// crowdedAt returns the bytes from which the queue is crowded. They are few if memory is short.
func (q *queue) crowdedAt() int {
	if q.mesh.queued.Load() > q.mesh.maxQueued.Load()/2 {
		return maxSend
	}
	return crowdedBytes
}

// isCrowdedBy reports whether the queue is crowded, and a flow has at least its share of that.
func (q *queue) isCrowdedBy(f *flow) bool {
	limit := q.crowdedAt()
	return q.bytes > limit && f.bytes > max(limit/len(q.heaviest), turnBytes)
}

// awaitRoom waits until a source no longer crowds the queue, or the link turns out to be slow. Each
// source waits for its own batches, so that they do not all go on at once.
func (q *queue) awaitRoom(ctx context.Context, from *source) {
	for ctx.Err() == nil {
		limit := q.beginPause(from)
		if limit <= 0 {
			return
		}
		from.room.Wait(ctx, limit)
		q.endPause()
	}
}

// beginPause returns for how long a source should wait. If that is positive, endPause must follow.
func (q *queue) beginPause(from *source) time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.charge(q.mesh.now())

	f := q.flows[from]
	if f == nil || !q.isCrowdedBy(f) || q.longestPause() <= 0 {
		return 0
	}
	f.paused = true
	q.waiting++
	return q.longestPause()
}

func (q *queue) endPause() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.charge(q.mesh.now())
	q.waiting--
}

// offerRoom wakes the publisher of a flow that has shrunk enough.
func (q *queue) offerRoom(f *flow) {
	if f.paused && !q.isCrowdedBy(f) {
		f.paused = false
		f.source.room.Raise()
	}
}
