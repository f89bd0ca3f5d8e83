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

// flights lists the flights of a session by ascending delivery number. The numbers are less
// than 65,535 apart, so that their packet identifiers are unique
// (docs/reference/semantics.md, "Sessions").
type flights struct{ list container.FIFO[flight] }

// covers reports whether a delivery number is close enough to that of the oldest flight to get a
// unique packet identifier.
func (f *flights) covers(number uint64) bool {
	oldest := f.list.First()
	return oldest == nil || number-oldest.number < identifiers
}

func (f *flights) push(number uint64, state progress) { f.list.Push(flight{number, state}) }

// find returns the state of the message with a packet identifier, or nil if the identifier
// is unused.
func (f *flights) find(id uint16) *progress {
	if f.list.Len() == 0 || id == 0 {
		return nil
	}
	return f.at(f.number(id))
}

// number returns the delivery number for a packet identifier: the one that matches among the 65,535
// numbers starting at the oldest flight.
func (f *flights) number(id uint16) uint64 {
	oldest := f.list.First().number
	return oldest + uint64((int(id)-int(PacketID(oldest))+identifiers)%identifiers)
}

// at returns the state of the message with a delivery number, or nil if it is not in flight.
func (f *flights) at(number uint64) *progress {
	index := sort.Search(f.list.Len(), func(i int) bool { return f.list.At(i).number >= number })
	if index == f.list.Len() || f.list.At(index).number != number {
		return nil
	}
	return &f.list.At(index).state
}

// remove removes a flight and returns its last state. Its list element stays until all older
// flights are removed too.
func (f *flights) remove(number uint64) progress {
	before := idle
	if state := f.at(number); state != nil {
		before = *state
		*state = idle
	}

	for f.list.Len() > 0 && f.list.First().state == idle {
		f.list.Pop()
	}
	return before
}
