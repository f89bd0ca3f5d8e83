package flow

import "time"

// Unordered messages must not wait for a pacer on a free link. But a round trip shows a queue only
// afterwards, and by then QUIC may have put seconds of a flood into a thin link's buffer. So their
// stream has two limits. It always bounds the bytes that the peer has not confirmed, by what the
// link has delivered before. And while round trips show a queue, a Bulk paces it.
const (
	// firstBypass is the window of a link that has delivered nothing yet, and leastBypass the least
	// one. Both are below those of answers, since all of a node's links may be flooded at once.
	firstBypass, leastBypass = leastWindow / 4, leastWindow / 16
	// pacedFor is how long pacing outlasts the last queue.
	pacedFor = time.Second
	// drainEvery is how many periods pass at least between two pauses that empty the queue.
	drainEvery = 6
)

// Bypass controls the stream of unordered frames on one link. The zero value is ready for use.
type Bypass struct {
	bulk       Bulk // its window counts also while it does not pace
	pacedUntil time.Time
	drainedAt  time.Time

	periodBegan time.Time
	delivered   int       // bytes that were confirmed in the current period
	neededAt    time.Time // when the traffic last needed half of the window
}

// Observe takes a reading, and how long packets wait for the processors at both ends. It must
// precede Fit and Confirm.
func (b *Bypass) Observe(now time.Time, r Reading, wait time.Duration) {
	b.bulk.SetWait(wait)
	if !b.Paced(now) {
		b.forget(now, r)
	}

	// A single round trip counts only if it is very long.
	lasting := min(r.LatestQueue(), r.meanQueue())
	if lasting <= longQueue+wait && r.LatestQueue() <= FullQueue+wait {
		return
	}
	if !b.Paced(now) || now.Sub(b.bulk.next) > bulkIdle {
		b.bulk.resume(now, r, leastBypass)
	}
	b.pacedUntil = now.Add(pacedFor + r.roundTrip())
	b.neededAt = now
}

// forget halves the window for each bulkIdle in which it was not needed, since links change.
func (b *Bypass) forget(now time.Time, r Reading) {
	if spans := now.Sub(b.neededAt) / bulkIdle; spans > 0 {
		b.bulk.window = max(float64(int64(b.bulk.window)>>spans), firstBypass, thinnestRate*r.Route.Seconds())
		b.neededAt = now
	}
}

// Paced reports whether round trips have lately shown a queue.
func (b *Bypass) Paced(now time.Time) bool { return now.Before(b.pacedUntil) }

// Limit returns how many bytes may be unconfirmed. It exceeds the window, since receipts lag.
func (b *Bypass) Limit() int { return int(min(max(b.bulk.window, leastBypass)*3/2, 1<<30)) }

// Confirm records that the peer has read so many more bytes. Without a queue, the window becomes
// what the link has delivered within one period, and half as much again. So it grows with each round
// trip, however short, and links that share a bottleneck fill it for about two periods at most.
func (b *Bypass) Confirm(now time.Time, r Reading, bytes int) {
	if now.Sub(b.periodBegan) >= max(r.Route, leastPeriod) {
		b.periodBegan, b.delivered = now, 0
	}
	b.delivered += bytes

	needed := float64(b.delivered) * 3 / 2
	if !b.Paced(now) && needed >= b.bulk.window/2 {
		b.bulk.window = max(b.bulk.window, needed)
		b.neededAt = now
	}
}

// Fit returns how many of the wanted bytes to send at once, and how long to wait before that.
func (b *Bypass) Fit(now time.Time, r Reading, wanted int) (bytes int, pause time.Duration) {
	if !b.Paced(now) {
		return wanted, 0
	}

	// Smaller packets would be mostly headers.
	bytes = max(b.bulk.Fit(now, r, wanted), min(wanted, leastBypass))
	b.drain(now, r)
	return bytes, b.bulk.Reserve(now, bytes)
}

// drain pauses when the queue is nearly full. A flood has no end, so its queue would pass for a
// route, and the next one would be added to it. All links behind one bottleneck see the same queue,
// so they pause together, and it empties.
func (b *Bypass) drain(now time.Time, r Reading) {
	own := r.LatestQueue() - max(b.bulk.wait, b.bulk.foreign.delay)
	busy := !b.bulk.next.Before(now)
	if busy && own > FullQueue*3/4 && now.Sub(b.drainedAt) > drainEvery*b.bulk.period {
		b.bulk.next = b.bulk.next.Add(r.LatestQueue())
		b.drainedAt = now
	}
}
