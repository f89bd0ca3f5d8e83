package session

import (
	"sort"

	"github.com/foxmq/foxmq/internal/util/container"
)

// identifiers is the number of packet identifiers: 1 to 65,535.
const identifiers = 65535

// PacketID returns the packet identifier for a delivery number, which the state machine gives each
// message at QoS 1 or 2 of a persistent session. Deriving it lets a message keep its identifier
// when the client changes nodes.
func PacketID(number uint64) uint16 { return uint16(1 + number%identifiers) }

// flight is a persistent session's message in flight. It exists from the moment the message is
// taken from the queue until the cluster has ordered the Report that marks the message as done.
type flight struct {
	number uint64
	state  progress
}

// flights has the flights of a session.
type flights struct {
	// list is sorted by delivery number. The numbers of the sent messages are less than 65,535
	// apart, so a packet identifier gives the number (docs/reference/semantics.md, "Sessions").
	list       container.FIFO[flight]
	stragglers *stragglers // the other flights; nil if there are none
	completed  uint64      // the highest delivery number that the client has completed

	reserved map[uint16][]uint64 // delivery numbers by identifier, or nil; see reserveFormerIDs
}

// idFor returns the packet identifier for a delivery that begins in the state, or 0 if it must wait.
func (f *flights) idFor(number uint64, state progress) uint16 {
	id := PacketID(number)
	if f.stragglers == nil && f.reserved == nil && f.covers(number) {
		return id
	}

	switch rival := f.rival(id, state); {
	case rival == nil:
		return id
	case state == awaitsAck && f.passedOver(rival):
		return f.borrow(number)
	}
	return 0
}

// covers reports whether a delivery number is close enough to the oldest one in the list.
func (f *flights) covers(number uint64) bool {
	oldest := f.list.First()
	return oldest == nil || number-oldest.number < identifiers
}

// open adds a message that is sent, and returns its packet identifier. There must be one for it.
func (f *flights) open(number uint64, state progress) uint16 {
	id := f.idFor(number, state)
	if id != PacketID(number) {
		f.addStraggler(id, flight{number, state})
		return id
	}

	for !f.covers(number) {
		oldest := f.list.First()
		f.addStraggler(PacketID(oldest.number), *oldest)
		oldest.state = idle
		f.trim()
	}
	f.list.Push(flight{number, state})
	return id
}

// holder returns the flight that has a packet identifier, or nil if the identifier is unused.
func (f *flights) holder(id uint16) *flight {
	if s := f.stragglers; s != nil && s.byID[id] != nil {
		return s.byID[id]
	}
	if f.list.Len() == 0 || id == 0 {
		return nil
	}
	return f.listed(f.number(id))
}

// number returns the delivery number for a packet identifier that is in use. Except for stragglers,
// that is the one that matches among the 65,535 numbers from the oldest in the list.
func (f *flights) number(id uint16) uint64 {
	if s := f.stragglers; s != nil && s.byID[id] != nil {
		return s.byID[id].number
	}
	oldest := f.list.First().number
	return oldest + uint64((int(id)-int(PacketID(oldest))+identifiers)%identifiers)
}

// at returns the flight with a delivery number, or nil.
func (f *flights) at(number uint64) *flight {
	if s := f.stragglers; s != nil && s.ids[number] != 0 {
		return s.byID[s.ids[number]]
	}
	return f.listed(number)
}

// listed returns the flight in the list that has a delivery number, or nil.
func (f *flights) listed(number uint64) *flight {
	index := sort.Search(f.list.Len(), func(i int) bool { return f.list.At(i).number >= number })
	if index == f.list.Len() {
		return nil
	}
	if one := f.list.At(index); one.number == number && one.state != idle {
		return one
	}
	return nil
}

// all yields the flights with their packet identifiers, stragglers first. Some may be idle.
func (f *flights) all(yield func(uint16, *flight) bool) {
	for _, number := range f.stragglers.numbers() {
		if !yield(f.stragglers.ids[number], f.at(number)) {
			return
		}
	}
	for i := range f.list.Len() {
		if one := f.list.At(i); !yield(PacketID(one.number), one) {
			return
		}
	}
}

// remove removes a flight and returns its last state. Its list element stays until all older
// flights are removed too.
func (f *flights) remove(number uint64) progress {
	before := idle
	if one := f.at(number); one != nil {
		before = one.state
		one.state = idle
	}

	f.removeStraggler(number)
	f.trim()
	return before
}

func (f *flights) trim() {
	for f.list.Len() > 0 && f.list.First().state == idle {
		f.list.Pop()
	}
}
