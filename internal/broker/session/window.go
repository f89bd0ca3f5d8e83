package session

import (
	"errors"
	"slices"
)

// Errors about acknowledgements.
var (
	// ErrUnknownID means that the packet identifier is not in use. If the packet is answered, the
	// reason code is 0x92.
	ErrUnknownID = errors.New("packet identifier not found")
	// ErrWrongAck means that the acknowledgement does not match the message's QoS. That is a
	// protocol error (0x82).
	ErrWrongAck = errors.New("acknowledgement does not match the message's QoS")
)

// progress is the state of a message to the client.
type progress uint8

// The states awaitsOrder, finished and skipped occur only in a persistent session.
const (
	idle        progress = iota // done, and any report of that has been ordered
	awaitsAck                   // QoS 1: PUBLISH sent
	awaitsRec                   // QoS 2: PUBLISH sent
	awaitsOrder                 // QoS 2: PUBREC has arrived, and must be ordered before PUBREL is sent
	awaitsComp                  // QoS 2: PUBREL sent
	finished                    // complete, but the report of that is not ordered yet
	skipped                     // not sent, but the report of that is not ordered yet
)

func (p progress) awaitsClient() bool { return p == awaitsAck || p == awaitsRec || p == awaitsComp }

// begin returns the first state of an entry that is taken from the queue.
func begin[M any](e *Entry[M]) progress {
	switch {
	case e.Received:
		return awaitsComp
	case e.QoS == 2:
		return awaitsRec
	default:
		return awaitsAck
	}
}

// window has the messages in flight to the client. A local session takes packet identifiers from a
// table (the type cells); a persistent one derives them from delivery numbers.
type window struct {
	used    int
	cells   cells             // for a local session
	numbers map[uint16]uint64 // for a local session: delivery numbers by packet identifier, for messages that have one
	flights *flights          // nil in a local session
	skipped int               // messages in flights that were skipped instead of sent
}

func (w *window) persistent() bool { return w.flights != nil }

// hasID reports whether a delivery that begins in the state can get a unique packet identifier now.
func (w *window) hasID(number uint64, state progress) bool {
	return !w.persistent() || w.flights.idFor(number, state) != 0
}

// released reports whether no message at QoS 2 waits for its PUBREL to be sent.
func (w *window) released() bool {
	if w.used == 0 {
		return true
	}

	if !w.persistent() {
		return !slices.ContainsFunc(w.cells.taken, func(c cell) bool { return c.state == awaitsRec })
	}

	for _, f := range w.flights.all {
		if f.state == awaitsRec || f.state == awaitsOrder {
			return false
		}
	}
	return true
}

// open assigns a packet identifier to a message. The window must not be full.
func (w *window) open(number uint64, numbered bool, state progress) (id uint16) {
	w.used++
	if w.persistent() {
		return w.flights.open(number, state)
	}

	id = w.cells.open(w.used, state)
	if numbered {
		if w.numbers == nil {
			w.numbers = map[uint16]uint64{}
		}
		w.numbers[id] = number
	}
	return id
}

// skip records that the message with this delivery number will not be sent.
func (w *window) skip(number uint64) {
	if w.persistent() {
		w.flights.list.Push(flight{number, skipped})
		w.skipped++
	}
}

// close completes a message returned by find, and returns its delivery number if it has one.
func (w *window) close(id uint16, state *progress) (number uint64, numbered bool) {
	w.used--
	if w.persistent() {
		*state = finished
		number = w.flights.number(id)
		w.flights.completed = max(w.flights.completed, number)
		w.flights.freeFormerIDs(number)
		return number, true
	}

	*state = idle
	number, numbered = w.numbers[id]
	delete(w.numbers, id)
	return number, numbered
}

// find returns the state of the message with a packet identifier, or ErrUnknownID if no such
// message is in flight.
func (w *window) find(id uint16) (*progress, error) {
	found := w.cells.find(id)
	if w.persistent() {
		if f := w.flights.holder(id); f != nil {
			found = &f.state
		}
	}
	if found == nil || *found == idle || *found >= finished {
		return nil, ErrUnknownID
	}
	return found, nil
}

// cell holds a packet identifier and the state of its message.
type cell struct {
	id    uint16
	state progress
}

// cells assigns consecutive packet identifiers. Identifier i is in cell i modulo the number of
// cells, which is a power of two and grows on demand. An identifier whose cell is in use is
// skipped. So a lookup is one index operation, and clients that acknowledge in order see
// consecutive identifiers.
type cells struct {
	next  uint16
	taken []cell
}

// open assigns an identifier. The argument used is the number of messages in flight, including
// this one.
func (c *cells) open(used int, state progress) uint16 {
	if used > len(c.taken) {
		c.grow()
	}
	for c.next == 0 || c.at(c.next).state != idle {
		c.next++
	}

	id := c.next
	c.next++
	*c.at(id) = cell{id: id, state: state}
	return id
}

func (c *cells) at(id uint16) *cell { return &c.taken[int(id)&(len(c.taken)-1)] }

// find returns the state that is stored for a packet identifier, or nil if its cell holds
// another identifier.
func (c *cells) find(id uint16) *progress {
	if len(c.taken) == 0 || c.at(id).id != id {
		return nil
	}
	return &c.at(id).state
}

// grow doubles the number of cells. Identifiers that were in different cells before are in
// different cells afterwards.
func (c *cells) grow() {
	old := c.taken
	c.taken = make([]cell, max(16, 2*len(old)))
	for _, o := range old {
		if o.state != idle {
			*c.at(o.id) = o
		}
	}
}
