package broker

import "time"

// Work is counted in bytes read, plus a surcharge for what costs more than its bytes.
const (
	// turnWork is the work after which a turn ends if others wait: tens to hundreds of microseconds.
	turnWork = 64 << 10
	// packetWork is the surcharge for a packet.
	packetWork = 512
	// readWork is the surcharge for a read, which may return a single byte, such as one fragment of a WebSocket
	// message.
	readWork = 512
	// filterWork is the surcharge for a topic filter.
	filterWork = 128
)

// makeWay ends the reader's turn if it has been long enough and others wait, and then waits for the next turn.
func (s *source) makeWay() {
	if s.turn.Due() {
		s.pause()
		s.takeTurn()
	}
}

// takeTurn waits for the reader's turn, unless the reader already has it. The wait does not count for the keep alive.
func (s *source) takeTurn() {
	if s.turn.TryTake() {
		return
	}
	begun := time.Now()
	s.turn.Take()
	s.putOff(time.Since(begun))
}

// pause ends the reader's turn. Call it, with no mutex held, before the reader blocks.
func (s *source) pause() {
	s.client.wakeReplied()
	s.turn.End()
}

// rest ends the reader's turn and waits until the outbox changes. Only the reader calls it, with mu held.
func (o *outbox) rest() {
	c := o.client
	o.wakeWriter()
	c.source.turn.End()
	o.change.Wait()
}
