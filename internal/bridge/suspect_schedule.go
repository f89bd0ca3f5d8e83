package bridge

import (
	"time"

	"github.com/foxmq/foxmq/internal/bridge/connector"
)

// nextBatch returns suspects whose turn it is, or else other records. While others wait, suspects
// that break the connection get about half of the time.
func (o *owner) nextBatch(now time.Time) []*connector.Record {
	h := &o.health
	if batch := o.window.takeSuspects(o.batchSize, (*lane).hasLastAttempt); batch != nil {
		return batch
	}

	if h.suspectTime > 0 {
		h.othersUntil, h.suspectTime = now.Add(h.suspectTime), 0
	}
	if now.After(h.othersUntil) {
		if batch := o.dueSuspects(now); batch != nil {
			return batch
		}
	}

	if now.Before(h.othersUntil) && h.unstable {
		if batch := o.window.takeKeys(now, o.batchSize, h.hasDelivered); len(batch) > 0 {
			return batch
		}
	}
	if batch := o.window.take(now, o.batchSize); len(batch) > 0 {
		return batch
	}
	return o.dueSuspects(now)
}

// dueSuspects returns suspects that have a witness now, or whose back-off is over. Ordinary batches
// retry those that were denied.
func (o *owner) dueSuspects(now time.Time) []*connector.Record {
	proof := o.health.freshProof(now)
	witnessed := func(l *lane) bool { return l.suspicion.urgent && proof.covers(&l.suspicion) }
	if batch := o.window.takeSuspects(o.batchSize, witnessed); batch != nil {
		return batch
	}

	// Without a witness, a trial has no end. If it broke each connection at once, nothing would come in.
	receiverFirst := len(o.plan.In) > 0 && now.Sub(o.health.connected) < stableAfter
	return o.window.takeSuspects(1, func(l *lane) bool {
		s := &l.suspicion
		return !s.denied && !now.Before(l.due) && (!s.onTrial || !receiverFirst)
	})
}

func (l *lane) hasLastAttempt() bool { return l.suspicion.urgent && l.suspicion.strikes == maxStrikes }

// goesBefore orders suspects. Witnesses may be scarce, so one trial ends before the next begins.
func (l *lane) goesBefore(other *lane) bool {
	if a, b := &l.suspicion, &other.suspicion; a.urgent && b.urgent && a.strikes != b.strikes {
		return a.strikes > b.strikes
	}
	return l.due.Before(other.due)
}

// takeSuspects returns a batch with the first of the wanted suspects, or nil. Denied suspects share
// a batch, since each gets an answer of its own.
func (w *window) takeSuspects(size int, wanted func(*lane) bool) []*connector.Record {
	w.mu.Lock()
	defer w.mu.Unlock()

	var first *lane
	for _, l := range w.lanes {
		if l.suspected() && wanted(l) && (first == nil || l.goesBefore(first)) {
			first = l
		}
	}
	if first == nil {
		return nil
	}

	bytes := w.boardFirst(first)
	for _, l := range w.lanes {
		if !first.suspicion.denied || len(w.flight) >= size || bytes >= batchBytes {
			break
		}
		if l.suspected() && l.suspicion.denied && wanted(l) {
			bytes += w.boardFirst(l)
		}
	}
	return w.flight
}

// boardFirst moves a lane's first record into the batch, and returns its size. The caller holds mu.
func (w *window) boardFirst(l *lane) int {
	r := l.records[0]
	l.records[0], l.records = nil, l.records[1:]
	l.suspicion.urgent = false // if it fails in another way, the back-off applies
	w.flight = append(w.flight, r)
	return sizeOf(r)
}

// ready reports whether any record is waiting whose key is not delayed by a failure. If there is
// none, all records are in their lanes afterwards. The caller holds mu.
func (w *window) ready() bool {
	for ; w.fresh.Len() > 0; w.fresh.Pop() {
		r := *w.fresh.First()
		l := w.lanes[w.key(r)]
		if l == nil {
			return true
		}
		l.records = append(l.records, r)
	}
	return w.anyLane(func(l *lane) bool { return len(l.records) > 0 && l.due.IsZero() })
}
