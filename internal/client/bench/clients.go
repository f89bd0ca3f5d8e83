package bench

import (
	"context"
	"encoding/binary"
	"errors"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/pace"
)

const headerSize = 20

// header begins every payload.
type header struct {
	publisher int
	seq       uint64 // number of the message, from 0 for each publisher
	sent      int64  // time just before publishing, in ns of the run's clock
}

func (h header) put(payload []byte) {
	binary.BigEndian.PutUint32(payload, uint32(h.publisher))
	binary.BigEndian.PutUint64(payload[4:], h.seq)
	binary.BigEndian.PutUint64(payload[12:], uint64(h.sent))
}

func parseHeader(payload []byte) (h header, ok bool) {
	if len(payload) < headerSize {
		return header{}, false
	}
	return header{
		publisher: int(binary.BigEndian.Uint32(payload)),
		seq:       binary.BigEndian.Uint64(payload[4:]),
		sent:      int64(binary.BigEndian.Uint64(payload[12:])),
	}, true
}

// publisher publishes until the run stops it, or until it has sent Workload.Burst messages.
type publisher struct {
	run    *run
	index  int
	client *client.Client
	topic  string
	gate   *gate
	sent   atomic.Uint64
}

func (p *publisher) publish() {
	defer p.run.active.Add(-1)
	w := p.run.workload
	packet := &mqtt.Publish{Topic: p.topic, Payload: make([]byte, w.Size), QoS: w.QoS}
	acknowledged := p.acknowledged // allocate the method value once, not for each message
	start := time.Now()
	for seq := uint64(0); (w.Burst == 0 || seq < uint64(w.Burst)) && p.gate.enter(seq, p.run.stop); seq++ {
		if w.Rate > 0 { // a publisher that is behind schedule does not wait, so that it keeps the average rate
			due := time.Duration(float64(seq) * float64(w.Publishers) / float64(w.Rate) * float64(time.Second))
			time.Sleep(due - time.Since(start))
		}
		header{publisher: p.index, seq: seq, sent: p.run.now()}.put(packet.Payload)
		p.sent.Store(seq + 1)
		if p.client.Submit(context.Background(), packet, acknowledged) != nil {
			return // the client's OnClose callback reports a lost connection to the run
		}
	}
}

// acknowledged receives the result of each publish. It ignores ErrClosed, since Options.OnClose
// reports a lost connection.
func (p *publisher) acknowledged(_ client.Position, err error) {
	if err != nil && !errors.Is(err, client.ErrClosed) {
		p.run.fail("publish: " + err.Error())
	}
}

// subscriber counts received messages. Until its client is closed, only that client's reading
// goroutine may use fields other than received and skipped.
type subscriber struct {
	run      *run
	client   *client.Client
	received atomic.Uint64
	skipped  atomic.Uint64 // sequence numbers that were left out

	next     []uint64 // by publisher: the next expected sequence number
	repeated uint64   // how many messages came twice or out of order
	counted  uint64   // messages received during the measurement
	last     int64    // when the last counted message arrived, on the run's clock
	latency  histogram
}

// take is the client's callback for messages.
func (s *subscriber) take(p *mqtt.Publish) {
	h, ok := parseHeader(p.Payload)
	if !ok || h.publisher < 0 || h.publisher >= len(s.next) || h.seq >= s.run.publishers[h.publisher].sent.Load() {
		s.run.fail("received a message that the benchmark did not publish")
		return
	}
	next := &s.next[h.publisher]
	if h.seq < *next {
		s.repeated++
		return
	}

	// Lost messages leave the window too, or each loss would slow the rest of the run.
	gate := s.run.publishers[h.publisher].gate
	for seq := *next; seq < h.seq; seq++ {
		s.skipped.Add(1)
		gate.leave(seq)
	}
	*next = h.seq + 1

	s.received.Add(1)
	if s.run.measuring.Load() {
		s.counted++
		s.last = s.run.now()
		s.latency.add(time.Duration(s.last - h.sent))
	}
	gate.leave(h.seq)
}

// gate keeps a publisher at most a fixed number of messages (the window) ahead of its subscribers.
type gate struct {
	window  uint64
	copies  int32          // how many subscribers receive each message
	arrived []atomic.Int32 // counts each message's receivers, by sequence number modulo window; nil if copies is 1
	done    atomic.Uint64  // how many messages all their subscribers have received
	full    atomic.Bool    // the window is full, and the publisher is waiting
	room    pace.Signal    // wakes the publisher
}

func newGate(window, copies int) *gate {
	g := &gate{window: uint64(window), copies: int32(copies), room: pace.NewSignal()}
	if copies > 1 {
		g.arrived = make([]atomic.Int32, window)
	}
	return g
}

// enter waits until message number seq, counted from 0, may be published, or returns false if stop
// is closed. Only the publisher calls it.
func (g *gate) enter(seq uint64, stop <-chan struct{}) bool {
	for seq-g.done.Load() >= g.window {
		g.full.Store(true)
		if seq-g.done.Load() < g.window {
			break
		}
		select {
		case <-g.room:
		case <-stop:
			return false
		}
	}
	g.full.Store(false)
	return !pace.Closed(stop)
}

// leave records that a subscriber has received or missed message number seq. It wakes a waiting
// publisher only once per half window.
func (g *gate) leave(seq uint64) {
	if g.arrived != nil {
		count := &g.arrived[seq%g.window]
		if count.Add(1) < g.copies {
			return
		}
		count.Store(0)
	}
	done := g.done.Add(1)
	if g.full.Load() && (done%max(1, g.window/2) == 0) {
		g.room.Raise()
	}
}
