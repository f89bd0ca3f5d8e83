package session

// AwaitAck turns a placeholder into one that blocks the queue until fewer than the given number of
// messages are in flight, or none.
func (e *Entry[M]) AwaitAck(inFlight int) {
	e.QoS = 1
	e.Number = uint64(max(inFlight, 1))
}

// Blocked reports whether the next entry waits for a message that is in flight.
func (s *Session[M]) Blocked() bool {
	if s.out.used == 0 {
		return false
	}
	head := s.Head()
	return head != nil && !s.hasRoomFor(head)
}

// hasRoomFor reports whether the messages in flight allow the entry to be taken from the queue.
func (s *Session[M]) hasRoomFor(e *Entry[M]) bool {
	switch {
	case e.Mark && e.QoS == 2: // a Fence
		return s.out.released()
	case e.Mark && e.QoS == 1: // see AwaitAck
		return uint64(s.out.used) < e.Number
	case e.Received: // PUBREL is not limited by the receive maximum [MQTT-3.3.4-10]
		return s.out.hasID(e.Number, awaitsComp)
	case e.QoS == 0:
		return true
	default:
		return s.out.used < s.limits.Send && s.out.hasID(e.Number, begin(e))
	}
}

// rival returns the flight that has or reserves the packet identifier of the next message, or nil.
func (s *Session[M]) rival() *flight {
	head := s.Head()
	if head == nil || !head.Numbered || head.QoS == 0 || !s.out.persistent() {
		return nil
	}
	return s.out.flights.rival(PacketID(head.Number), begin(head))
}

// StopWaiting is for a client that has acknowledged nothing for a while. If the next message is at
// QoS 1 and its packet identifier is in use, it may now borrow another.
func (s *Session[M]) StopWaiting() {
	if rival := s.rival(); rival != nil && s.Head().QoS == 1 {
		s.out.flights.completed = max(s.out.flights.completed, rival.number+farBehind)
	}
}

// NeedsResend reports whether the next message is at QoS 2, and needs the packet identifier of one
// that the client has passed over on this connection. Only a new connection may send that one again
// [MQTT-4.4.0-1].
func (s *Session[M]) NeedsResend() bool {
	rival := s.rival()
	return rival != nil && s.Head().QoS == 2 && s.out.flights.passedOver(rival)
}
