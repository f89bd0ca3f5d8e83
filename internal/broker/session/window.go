package session

import "errors"

// Errors about acknowledgements.
var (
	// ErrUnknownID means that the packet identifier is not in use: 0x92 if the answer has a reason code.
	ErrUnknownID = errors.New("packet identifier not found")
	// ErrWrongAck means that the acknowledgement does not match the message's QoS: 0x82.
	ErrWrongAck = errors.New("acknowledgement does not fit the message")
)

// progress is the state of a message to the client.
type progress uint8

const (
	idle        progress = iota // complete, and reported if necessary
	awaitsAck                   // QoS 1: PUBLISH sent
	awaitsRec                   // QoS 2: PUBLISH sent
	awaitsOrder                 // QoS 2, lasting: PUBREC received, which must be ordered before PUBREL is sent
	awaitsComp                  // QoS 2: PUBREL sent
	finished                    // lasting: complete, but that is not ordered yet
	skipped                     // lasting: never sent, but that is not ordered yet
)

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

// window has the messages in flight to the client. A local session takes packet identifiers from cells; a persistent one derives
// them from delivery numbers.
type window struct {
	limit   int
	used    int
	slots   slots             // for a local session
	numbers map[uint16]uint64 // for a local session: delivery numbers by packet identifier, for messages that have one
	flights flights           // for a persistent session
	skipped int               // flights that were never sent
	lasting bool
}

// full reports whether a message must wait. The delivery number matters only in a persistent session.
func (w *window) full(number uint64) bool {
	return w.used >= w.limit || !w.covers(number)
}

// covers reports whether the number may join those in flight.
func (w *window) covers(number uint64) bool { return !w.lasting || w.flights.covers(number) }

// open assigns a packet identifier to a message. The window must not be full.
func (w *window) open(number uint64, numbered bool, state progress) (id uint16) {
	w.used++
	if w.lasting {
		w.flights.push(number, state)
		return PacketID(number)
	}
	id = w.slots.open(w.used, state)
	if numbered {
		if w.numbers == nil {
			w.numbers = map[uint16]uint64{}
		}
		w.numbers[id] = number
	}
	return id
}

// skip records a number that will not be sent.
func (w *window) skip(number uint64) {
	if w.lasting {
		w.flights.push(number, skipped)
		w.skipped++
	}
}

// land removes a number whose completion has been ordered.
func (w *window) land(number uint64) {
	if w.flights.land(number) == skipped {
		w.skipped--
	}
}

// close completes a message returned by find, and returns its delivery number if it has one.
func (w *window) close(id uint16, state *progress) (number uint64, numbered bool) {
	w.used--
	if w.lasting {
		*state = finished
		return w.flights.number(id), true
	}
	*state = idle
	number, numbered = w.numbers[id]
	delete(w.numbers, id)
	return number, numbered
}

// find returns the progress of a used identifier.
func (w *window) find(id uint16) (*progress, error) {
	found := w.slots.find(id)
	if w.lasting {
		found = w.flights.find(id)
	}
	if found == nil || *found == idle || *found >= finished {
		return nil, ErrUnknownID
	}
	return found, nil
}

// slot is a used packet identifier.
type slot struct {
	id    uint16
	state progress
}

// slots assigns consecutive packet identifiers. Identifier i is in cell i modulo the number of cells, which is a power of two and
// grows on demand. An identifier whose cell is in use is skipped. So a lookup is one index operation, and clients that acknowledge
// in order see consecutive identifiers.
type slots struct {
	next  uint16
	taken []slot
}

// open assigns an identifier. Used is the number of messages in flight, including this one.
func (s *slots) open(used int, state progress) uint16 {
	if used > len(s.taken) {
		s.grow()
	}
	for s.next == 0 || s.at(s.next).state != idle {
		s.next++
	}
	id := s.next
	s.next++
	*s.at(id) = slot{id: id, state: state}
	return id
}

func (s *slots) at(id uint16) *slot { return &s.taken[int(id)&(len(s.taken)-1)] }

// find returns nil for an identifier that is not in its slot.
func (s *slots) find(id uint16) *progress {
	if len(s.taken) == 0 || s.at(id).id != id {
		return nil
	}
	return &s.at(id).state
}

// grow doubles the slots, which keeps identifiers in different slots.
func (s *slots) grow() {
	old := s.taken
	s.taken = make([]slot, max(16, 2*len(old)))
	for _, o := range old {
		if o.state != idle {
			*s.at(o.id) = o
		}
	}
}
