package bridge

import (
	"context"
	"errors"
	"hash/maphash"
	"io"
	"net"
	"time"

	"github.com/foxmq/foxmq/internal/bridge/connector"
)

// Some sides refuse a message by closing the connection, or by never answering. A side that is away or refuses everything looks the
// same. So the first record that such a break leaves open becomes a suspect, and is sent alone from then on. It is refused once it
// has broken the connection several times, and one of them right after a witness: another message that has passed.
const (
	mostBreaks = 4
	// largeRecord is the least that Redis can be set to close the connection for. Kafka's bound is higher.
	largeRecord = 1 << 20
	// recent is how long a break makes the bridge wary, and a message may be repeated although nothing waits behind the suspect.
	recent = time.Minute
	// maxPassed bounds the keys that are known to have passed.
	maxPassed = 1 << 16
)

// suspicion is what speaks against a record. It only counts while that is the first of its lane.
type suspicion struct {
	record    *connector.Record
	breaks    int
	witnessed bool
}

func (l *lane) suspected() bool { return len(l.records) > 0 && l.records[0] == l.suspicion.record }

// evidence is what an owner knows about the other side as a whole.
type evidence struct {
	healthy bool              // a record has passed since the last break
	last    *connector.Record // that has passed, unless it has been repeated
	wanted  bool              // a suspect only lacks a witness
	largest int               // of the records that have passed
	keys    map[uint64]bool   // their hashes
	broke   time.Time         // when the last break was
	wary    bool              // it was not the first of late, so keys that have passed before go first
	owed    time.Duration     // to the other keys, for the time that a suspect has taken
	turn    time.Time         // until then the other keys go first
}

var keySeed = maphash.MakeSeed()

func (e *evidence) passed(key string, r *connector.Record) {
	if e.keys == nil || len(e.keys) == maxPassed {
		e.keys = map[uint64]bool{}
	}
	e.keys[maphash.String(keySeed, key)] = true
	e.healthy, e.last, e.largest = true, r, max(e.largest, sizeOf(r))
}

func (e *evidence) hasPassed(key string) bool { return e.keys[maphash.String(keySeed, key)] }

// unanswered reports whether an outcome says that the other side has closed or hung.
func unanswered(outcome error) bool {
	if failed, ok := errors.AsType[*net.OpError](outcome); ok && failed.Op == "dial" { // the message has not left
		return false
	}
	_, network := errors.AsType[net.Error](outcome)
	return network || errors.Is(outcome, io.EOF) || errors.Is(outcome, io.ErrUnexpectedEOF)
}

// nextBatch returns a suspect whose time has come, or else other records. Suspects get at most half of the time that others need.
func (o *owner) nextBatch(now time.Time) []*connector.Record {
	e := &o.evidence
	if e.owed > 0 {
		e.turn, e.owed = now.Add(e.owed), 0
	}
	if now.After(e.turn) {
		if batch := o.window.takeSuspect(now); batch != nil {
			return batch
		}
	}
	if now.Before(e.turn) && e.wary {
		if batch := o.window.takeKeys(now, o.batchSize, e.hasPassed); len(batch) > 0 {
			return batch
		}
	}
	if batch := o.window.take(now, o.batchSize); len(batch) > 0 {
		return batch
	}
	return o.window.takeSuspect(now)
}

// callWitness repeats the last message that has passed, if a suspect only lacks a witness and no other has come.
func (o *owner) callWitness(ctx context.Context, conn connector.Conn) error {
	e := &o.evidence
	if !e.wanted || e.healthy || e.last == nil {
		return nil
	}
	if o.window.ready() { // other records can be witnesses
		return nil
	}
	e.wanted = false
	records, _ := o.sendable([]*connector.Record{e.last})
	if len(records) == 0 {
		e.last = nil
		return nil
	}
	outcomes, err := conn.Send(ctx, records, e.last.Place)
	if o.heed(outcomes[0]); outcomes[0] == nil {
		e.healthy, e.last = true, nil
	}
	return err
}

// blame counts a break against a record of the batch, and returns its outcome: a refusal if it is the cause.
func (o *owner) blame(r *connector.Record, alone bool, took time.Duration, broke error) error {
	e, kafka := &o.evidence, o.plan.Kafka != nil
	witnessed := e.healthy
	if kafka { // one partition may be away
		witnessed = e.largest > 0 && sizeOf(r) > max(e.largest, largeRecord)
	}
	silent := unanswered(broke) || o.plan.MQTT != nil // an error code of another side is a reason to wait
	s, followed := o.window.accuse(r, alone && silent && witnessed)
	if e.wary, e.broke = time.Since(e.broke) < recent, time.Now(); e.wary || s.breaks > 1 {
		e.owed = max(took, o.plan.RetryMin.Duration())
	}
	if s.witnessed {
		o.redial.reset() // the side is there, and the other keys wait
	}
	e.wanted = silent && !s.witnessed && s.breaks >= mostBreaks-1 && !kafka && !o.plan.Traits.Commits &&
		e.last != nil && (followed || time.Since(e.last.Time) < recent)
	if !alone || !silent || !s.witnessed || s.breaks < mostBreaks {
		return broke
	}
	if o.plan.MQTT != nil { // only brokers forbid a topic by closing
		o.window.suspectNext(r)
	}
	return &connector.Refusal{Reason: "the other side takes other messages, but closes or hangs on this one: " + broke.Error()}
}

// ready reports whether records wait that have not failed.
func (w *window) ready() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, l := range w.lanes {
		if len(l.records) > 0 && l.due.IsZero() {
			return true
		}
	}
	return w.fresh.Len() > 0
}

// takeSuspect is take for the suspect that has been due for longest.
func (w *window) takeSuspect(now time.Time) []*connector.Record {
	w.mu.Lock()
	defer w.mu.Unlock()
	var first *lane
	for _, l := range w.lanes {
		if l.suspected() && !now.Before(l.due) && (first == nil || l.due.Before(first.due)) {
			first = l
		}
	}
	if first != nil {
		w.flight = []*connector.Record{first.records[0]}
		first.records[0], first.records = nil, first.records[1:]
	}
	return w.flight
}

// accuse counts a break against a record in flight. It returns the suspicion, and whether records wait behind that one.
func (w *window) accuse(r *connector.Record, witnessed bool) (_ suspicion, followed bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	l := w.laneOf(r)
	s := l.suspicion
	if s.record != r {
		s = suspicion{record: r}
	}
	s.witnessed = s.witnessed || witnessed && s.breaks > 0
	s.breaks++
	l.suspicion = s
	return s, len(l.records) > 0
}

// suspectNext passes a proven suspicion on to the record that waits behind, if it has the same target: that may be forbidden.
func (w *window) suspectNext(r *connector.Record) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if l := w.laneOf(r); len(l.records) > 0 && l.records[0].Target == r.Target {
		l.suspicion = suspicion{record: l.records[0], breaks: mostBreaks - 2, witnessed: true}
	}
}
