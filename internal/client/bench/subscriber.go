package bench

import (
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
)

// subscriber counts received messages. All fields but received belong to its client's reading goroutine until the
// client is closed.
type subscriber struct {
	run      *run
	client   *client.Client
	received atomic.Uint64
	next     []uint64 // by publisher: the next expected sequence number
	lost     uint64   // missing sequence numbers
	repeated uint64   // repeated or late sequence numbers
	counted  uint64   // received during the measurement
	last     int64    // arrival of the last of these, by the run's clock
	latency  histogram
}

// take is the client's callback for messages.
func (s *subscriber) take(p *mqtt.Publish) {
	h, ok := parseHeader(p.Payload)
	if !ok || h.publisher >= len(s.next) {
		s.run.fail("a message that nobody published")
		return
	}
	next := &s.next[h.publisher]
	if h.seq < *next {
		s.repeated++
		return
	}
	s.lost += h.seq - *next
	*next = h.seq + 1
	s.received.Add(1)
	if s.run.measuring.Load() {
		s.counted++
		s.last = s.run.now()
		s.latency.add(time.Duration(s.last - h.sent))
	}
	s.run.publishers[h.publisher].gate.leave(h.seq)
}
