package netio

import (
	"errors"
	"os"
	"time"
)

// A goroutine that waits for input takes about as much memory as the rest of its connection. So the
// reader of a plain socket that has been silent for a while ends, and the connection "rests". A new
// reader starts when input arrives, the keep alive runs out, or the broker closes the connection.
// Only Linux has the means for this.

// RestAfter is how long a connection is silent before it rests. Clients that send more often never
// pay for a new reader. Tests shorten it.
var RestAfter = 5 * time.Second

// ErrSilent is returned by Source.Next when the connection may rest. The reader calls
// Arrivals.Rest, or Next again.
var ErrSilent = errors.New("the connection has been silent for a while")

// AllowRest lets Next return ErrSilent, if the connection can rest.
func (s *Source) AllowRest() { s.mayRest = s.plain && canRest }

// timedOutEarly reports whether a read has failed only because the connection may rest. If so, it
// restores the keep alive's deadline.
func (s *Source) timedOutEarly(err error) bool {
	return s.mayRest && errors.Is(err, os.ErrDeadlineExceeded) &&
		time.Now().Before(s.deadline) && s.Deadlines.setRead(s.deadline)
}

// Rest lets a connection rest after ErrSilent. If it returns true, the reader must end without
// touching the connection again, and Owner.Resume will be called on another goroutine.
func (a *Arrivals) Rest(s *Source) (rests bool) {
	a.startWaker.Do(func() { a.waker = newWaker(a.wake) })
	d := &s.Deadlines
	d.mu.Lock()
	defer d.mu.Unlock()
	a.withDescriptor(s, func(fd int) { rests = !d.last && a.waker.add(fd) })
	if rests {
		s.version, s.buffer = s.buffer.packets.Version(), nil
		d.alarm = time.AfterFunc(time.Until(s.deadline), func() { s.beginReading(); s.owner.Resume() })
	}
	return rests
}

// wake starts a reader for the connection with the descriptor, if that rests. Those that were
// closed start one after another.
func (a *Arrivals) wake(fd int) {
	var delay time.Duration
	if !hasInput(fd) {
		delay = min(max(time.Until(a.nextClosed), 0), departureDelay)

		// About the pace of Departures, so that few goroutines wait there.
		a.nextClosed = time.Now().Add(delay + 4*departureGap)
	}
	a.mu.Lock()
	s := a.sources[fd]
	a.mu.Unlock()
	if s != nil {
		s.Deadlines.mu.Lock()
		defer s.Deadlines.mu.Unlock()
		s.Deadlines.endRest(delay)
	}
}

// endRest starts a reader if the connection rests. Only the alarm starts readers, so there are
// never two. The caller holds mu.
func (d *Deadlines) endRest(after time.Duration) {
	if d.alarm != nil && d.alarm.Stop() {
		d.alarm.Reset(after)
	}
	if after == 0 { // otherwise Finish may still hasten the reader
		d.alarm = nil
	}
}
