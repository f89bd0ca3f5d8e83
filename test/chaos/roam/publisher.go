package roam

import (
	"context"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/test/chaos/verdict"
)

// A publisher waits while it has window unacknowledged messages, or windowBytes of them. So a slow
// machine gets less load, instead of ever more messages that are sent again.
const window, windowBytes = 64, 256 << 10

// Publisher publishes numbered messages at all QoS levels. After a reconnect it sends the
// unacknowledged ones again. Package verdict, which checks the results, identifies each publisher
// by a number.
type Publisher struct {
	roamer
	number uint16
	pace   time.Duration

	inFlight   []*flight // unacknowledged messages, sorted by message number
	ids        uint16    // the latest packet identifier
	progressed time.Time // the last time that an acknowledgement arrived or no message was in flight
	stop       chan struct{}

	sent     []verdict.Sent // guarded by mu
	answered int            // guarded by mu
}

// flight is a message whose acknowledgement is not complete.
type flight struct {
	number   uint32
	id       uint16
	qos      byte
	received bool // PUBREC has come
}

// NewPublisher returns a publisher that sends one message per interval; the parameter "pace" is
// that interval.
func NewPublisher(cfg Config, number int, pace time.Duration) *Publisher {
	return &Publisher{roamer: newRoamer(cfg), number: uint16(number), pace: pace, stop: make(chan struct{})}
}

// Finish stops publishing, so that Run returns once all messages are acknowledged. Call it
// only once.
func (p *Publisher) Finish() { close(p.stop) }

// Run publishes until Finish is called and then waits for the outstanding acknowledgements. It
// returns early if ctx ends.
func (p *Publisher) Run(ctx context.Context) { p.run(ctx, p.serve) }

func (p *Publisher) serve(ctx context.Context, l *link) (done bool) {
	p.resend(l)
	ticks := time.Tick(p.pace)
	look := time.Tick(200 * time.Millisecond)
	stop := p.stop
	for l.err == nil && (ticks != nil || len(p.inFlight) > 0) {
		select {
		case <-ctx.Done():
			return true
		case <-stop:
			ticks, stop = nil, nil
		case <-ticks:
			p.publish(l)
		case <-look:
			if p.leaves(l) || p.overdue() {
				return false
			}
		case packet := <-l.in:
			p.dispatch(l, packet, p.handle)
		}
	}
	return l.err == nil && p.disconnect(l) == nil
}

// overdue reports whether the client has waited too long for an acknowledgement. Its node may be
// cut off, so it then tries another.
func (p *Publisher) overdue() bool {
	if len(p.inFlight) == 0 {
		p.progressed = time.Now()
	}
	return !p.cfg.Stay && time.Since(p.progressed) > answerWithin
}

// resend retransmits the packets that were not acknowledged on earlier connections [MQTT-4.4.0-1].
func (p *Publisher) resend(l *link) {
	p.progressed = time.Now()
	for _, f := range p.inFlight {
		if f.received {
			l.send(&mqtt.Pubrel{PacketID: f.id})
		} else if l.err == nil {
			p.send(l, f)
		}
	}
}

// publish sends the next message, unless too many are unacknowledged.
func (p *Publisher) publish(l *link) {
	if len(p.inFlight) >= window || len(p.inFlight)*p.cfg.Load.Size >= windowBytes {
		return
	}
	p.mu.Lock()
	m := verdict.Message{Publisher: p.number, Number: uint32(len(p.sent))}
	s := p.cfg.Load.spec(m)
	sent := s.sent()
	sent.First = int32(len(p.conns) - 1)
	p.sent = append(p.sent, sent)
	p.mu.Unlock()
	f := &flight{number: m.Number, qos: s.qos}
	if f.qos > 0 {
		f.id = p.freeID()
		p.inFlight = append(p.inFlight, f)
	}
	p.send(l, f)
}

// freeID returns a packet identifier that is not in use.
func (p *Publisher) freeID() uint16 {
	for {
		p.ids++
		if p.ids != 0 && p.find(p.ids) == nil {
			return p.ids
		}
	}
}

func (p *Publisher) find(id uint16) *flight {
	return container.Find(p.inFlight, func(f *flight) bool { return f.id == id })
}

// send sends a message, for the first time or again.
func (p *Publisher) send(l *link, f *flight) {
	m := verdict.Message{Publisher: p.number, Number: f.number}
	s := p.cfg.Load.spec(m)
	p.mu.Lock()
	sent := &p.sent[f.number]
	again := sent.Times > 0
	sent.Times++
	sent.Last = int32(len(p.conns) - 1)
	p.mu.Unlock()
	l.send(&mqtt.Publish{
		Topic: s.topic, Payload: p.cfg.Load.payload(m), QoS: s.qos, Retain: s.retain, Dup: again, PacketID: f.id,
	})
}

func (p *Publisher) handle(l *link, packet mqtt.Packet) {
	switch a := packet.(type) {
	case *mqtt.Puback:
		p.answer(a.PacketID, 1, a.Code)
	case *mqtt.Pubrec:
		p.answer(a.PacketID, 2, a.Code)
		if !a.Code.Failed() {
			l.send(&mqtt.Pubrel{PacketID: a.PacketID})
		}
	case *mqtt.Pubcomp:
		p.complete(a.PacketID)
	default:
		p.complainNow("a publisher received an unexpected %s", packet.Type())
	}
}

// answer handles PUBACK or PUBREC.
func (p *Publisher) answer(id uint16, qos byte, code mqtt.ReasonCode) {
	p.progressed = time.Now()
	f := p.find(id)
	if f == nil || f.qos != qos || f.received {
		p.complainNow("unexpected acknowledgement at QoS %d for packet identifier %d", qos, id)
		return
	}
	p.mu.Lock()
	p.answered++
	if code.Failed() {
		p.sent[f.number].Fate = verdict.Refused
		p.goodbyes["PUBLISH: "+code.String()]++
	} else {
		p.sent[f.number].Fate = verdict.Acknowledged
	}
	p.mu.Unlock()
	f.received = qos == 2 && !code.Failed()
	if !f.received {
		p.forget(f)
	}
}

// complete handles PUBCOMP.
func (p *Publisher) complete(id uint16) {
	p.progressed = time.Now()
	f := p.find(id)
	if f == nil || !f.received {
		p.complainNow("unexpected PUBCOMP for packet identifier %d", id)
		return
	}
	p.forget(f)
}

func (p *Publisher) forget(f *flight) {
	p.inFlight = slices.DeleteFunc(p.inFlight, func(g *flight) bool { return g == f })
}

// Count returns how many messages were published, and how many of them got a PUBACK or PUBREC.
// Messages at QoS 0 get neither.
func (p *Publisher) Count() (sent, answered int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.sent), p.answered
}

// Passed reports whether a message with the given number or a higher one was acknowledged.
func (p *Publisher) Passed(number int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return number < len(p.sent) && slices.ContainsFunc(p.sent[number:], func(s verdict.Sent) bool {
		return s.Fate == verdict.Acknowledged
	})
}

// Home returns the node that the publisher connects to first.
func (p *Publisher) Home() int { return p.cfg.Home }

// History returns the publisher's record of its messages and connections.
func (p *Publisher) History() verdict.Publisher {
	p.mu.Lock()
	defer p.mu.Unlock()
	return verdict.Publisher{
		Name:       p.cfg.Name,
		Conns:      slices.Clone(p.conns),
		Sent:       slices.Clone(p.sent),
		Complaints: slices.Clone(p.complaints),
	}
}
