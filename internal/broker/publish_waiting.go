package broker

import (
	"bytes"
	"container/list"
	"sync"

	"github.com/foxmq/foxmq/internal/replica/command"
)

// waitingPublishes keeps copies of the submitted publishes that may be delivered early, until they
// are ordered. A node notices a stall only after some seconds, and what was published in that time
// must not be overtaken [MQTT-4.6.0-5]. It is empty without Config.StallDispatchLocal. The stream's
// limit on unordered bytes is its limit too.
//
// Concurrency: safe for use by many goroutines.
type waitingPublishes struct {
	mu   sync.Mutex
	byID map[string]*waitingPublisher // by client id, since a publisher may reconnect during a stall

	undelivered list.List // of *trackedPublish, oldest first
}

// waitingPublisher has the waiting publishes of one client id.
type waitingPublisher struct {
	unordered int // how many there are

	last    uint64            // the serial of the last message that was delivered early
	byTopic map[string]uint64 // the same for each topic, while that message is unordered

	byPacketID map[uint16]*earlyCopy // the messages that were delivered early, while they are unordered
}

// earlyCopy is the state of a publish that may be delivered early. After the publish is submitted,
// it changes only under waitingPublishes.mu.
type earlyCopy struct {
	arrived int64 // as a value of Broker.elapsed; set only if the message has an expiry
	message command.Message
	of      *waitingPublisher // nil until it is added
	place   *list.Element     // in waitingPublishes.undelivered
	serial  uint64            // its number among the messages delivered early; 0 if it is none of them
	ordered bool

	// These are set only with Config.StallDispatchPass.
	packetID uint16
	resent   bool // its publisher may have sent it on an earlier connection

	// The apply goroutine owns these fields; see publish_pass.go.
	passed bool // it has been passed on, and waits to be ordered
	final  bool // it is passed on in place of being ordered
}

// add records a submitted publish, unless it is ordered already. It keeps the message's bytes.
func (w *waitingPublishes) add(f *trackedPublish, m *command.Message) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if f.early.ordered {
		return
	}

	p := w.byID[f.client.id]
	if p == nil {
		p = &waitingPublisher{}
		w.byID[f.client.id] = p
	}
	p.unordered++

	f.early.message = *m
	f.early.of = p
	f.early.place = w.undelivered.PushBack(f)
}

func (w *waitingPublishes) hasUndelivered() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.undelivered.Len() > 0
}

// take returns the oldest publish that is neither ordered nor delivered, or nil. That
// counts as delivered early from now on, with the given serial. It skips repeats of such publishes.
func (w *waitingPublishes) take(serial uint64) *trackedPublish {
	w.mu.Lock()
	defer w.mu.Unlock()

	for w.undelivered.Len() > 0 {
		f := w.undelivered.Remove(w.undelivered.Front()).(*trackedPublish)
		e := f.early
		if first := e.of.byPacketID[e.packetID]; first != nil && e.repeats(first) {
			e.serial = first.serial // so those who have the first do not get the ordered repeat either
			continue
		}

		e.serial = serial
		e.of.noteDelivered(e)
		return f
	}
	return nil
}

func (e *earlyCopy) repeats(first *earlyCopy) bool {
	return e.resent && e.message.Topic == first.message.Topic && bytes.Equal(e.message.Payload, first.message.Payload)
}

func (p *waitingPublisher) noteDelivered(e *earlyCopy) {
	if p.byTopic == nil {
		p.byTopic = map[string]uint64{}
		p.byPacketID = map[uint16]*earlyCopy{}
	}

	p.last = e.serial
	p.byTopic[e.message.Topic] = e.serial
	if e.packetID != 0 {
		p.byPacketID[e.packetID] = e
	}
}

// remove forgets a publish that has been ordered. Subscriptions that are older than the early
// message with the returned serial must not get it: they have it already, or may have a later one.
// The result is 0 if all must get it.
func (w *waitingPublishes) remove(f *trackedPublish) (serial uint64) {
	e := f.early
	if e == nil {
		return 0
	}
	w.mu.Lock()
	defer w.mu.Unlock()

	e.ordered = true
	p := e.of
	if p == nil {
		return 0
	}
	p.unordered--
	if p.unordered == 0 {
		delete(w.byID, f.client.id)
	}
	if e.serial == 0 {
		w.undelivered.Remove(e.place)
		return 0
	}

	if p.byPacketID[e.packetID] == e {
		delete(p.byPacketID, e.packetID)
	}
	onTopic, known := p.byTopic[e.message.Topic]
	if onTopic == e.serial {
		delete(p.byTopic, e.message.Topic)
	}

	// A new subscription has got the value that a retained message replaces, and must not keep it.
	if e.message.Retain && known {
		return onTopic
	}
	return p.last
}
