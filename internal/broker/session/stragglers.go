package session

import (
	"maps"
	"slices"
)

// A client may leave one message unacknowledged and go on with the others. That message keeps its
// packet identifier, which every 65,535th delivery after it would have too. At QoS 1 such a delivery
// borrows a spare identifier. At QoS 2 it cannot: its identifier must be the same on every connection.

// farBehind is the distance in delivery numbers from which the client has evidently passed over a
// message, and is not just slow.
const farBehind = identifiers / 4

// spares is how many identifiers a delivery may choose from if it cannot have its own.
const spares = 4

// stragglers holds the flights that flights.list cannot find by their packet identifiers: those that
// are too old, and those that have borrowed one. Limits.Send bounds the unacknowledged ones.
type stragglers struct {
	byID map[uint16]*flight
	ids  map[uint64]uint16 // by delivery number
}

func (f *flights) addStraggler(id uint16, one flight) {
	if f.stragglers == nil {
		f.stragglers = &stragglers{byID: map[uint16]*flight{}, ids: map[uint64]uint16{}}
	}
	f.stragglers.byID[id] = &one
	f.stragglers.ids[one.number] = id
}

func (f *flights) removeStraggler(number uint64) {
	s := f.stragglers
	if s == nil {
		return
	}

	delete(s.byID, s.ids[number]) // no flight has the identifier 0
	delete(s.ids, number)
	if len(s.ids) == 0 {
		f.stragglers = nil
	}
}

// numbers returns the delivery numbers, ascending. The receiver may be nil.
func (s *stragglers) numbers() []uint64 {
	if s == nil {
		return nil
	}
	return slices.Sorted(maps.Keys(s.ids))
}

// passedOver reports whether the client owes an acknowledgement, but has completed much later messages.
func (f *flights) passedOver(one *flight) bool {
	return one.state.awaitsClient() && f.completed >= one.number+farBehind
}

// possibleIDs returns a delivery's own identifier, and then the spare ones. They follow from its
// number, so that a later connection knows them too. The spare ones are far from the identifiers of
// the deliveries before and after, and differ between deliveries that have the same PacketID.
func possibleIDs(number uint64) (ids [1 + spares]uint16) {
	const stride = 1025 // clears a whole run of unacknowledged messages
	lap := max(number/identifiers, 1) - 1
	opposite := number + identifiers/2

	ids[0] = PacketID(number)
	ids[1] = PacketID(opposite + lap*stride%farBehind)

	// The others are scattered, so that one such run does not hold them all.
	const odd = 0x9e3779b97f4a7c15 // 2⁶⁴ divided by the golden ratio
	hash := number
	for i := 2; i < len(ids); i++ {
		hash *= odd
		ids[i] = PacketID(opposite + (hash>>32)%farBehind)
	}
	return ids
}

// borrow returns a free packet identifier for a delivery, or 0 if it must wait for one.
func (f *flights) borrow(number uint64) uint16 {
	for _, id := range possibleIDs(number) {
		if f.rival(id, awaitsAck) == nil {
			return id
		}
	}
	return 0
}

// reserveFormerIDs is for a message at QoS 1 that is sent again with the identifier id. An earlier
// connection may have used another one, and a late PUBACK with that must complete no other message.
func (f *flights) reserveFormerIDs(number uint64, id uint16) {
	if number < identifiers {
		return // nothing so early has borrowed
	}
	if f.reserved == nil {
		f.reserved = map[uint16][]uint64{}
	}

	for _, former := range possibleIDs(number) {
		if former != id {
			f.reserved[former] = append(f.reserved[former], number)
		}
	}
}

// freeFormerIDs undoes reserveFormerIDs when the client has acknowledged the message. A PUBACK for
// the earlier copy would have come first [MQTT-4.6.0-2].
func (f *flights) freeFormerIDs(number uint64) {
	if f.reserved == nil {
		return
	}

	for _, former := range possibleIDs(number) {
		f.reserved[former] = slices.DeleteFunc(f.reserved[former], func(n uint64) bool { return n == number })
		if len(f.reserved[former]) == 0 {
			delete(f.reserved, former)
		}
	}
	if len(f.reserved) == 0 {
		f.reserved = nil
	}
}

// rival returns the flight that keeps an identifier from a delivery that begins in the state, or nil.
// A PUBACK cannot complete a message at QoS 2, so reservations do not apply to those.
func (f *flights) rival(id uint16, state progress) *flight {
	if holder := f.holder(id); holder != nil {
		return holder
	}
	if numbers := f.reserved[id]; len(numbers) > 0 && state == awaitsAck {
		return f.at(numbers[0])
	}
	return nil
}
