package bridge

import (
	"cmp"
	"context"
	"errors"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/bridge/side"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
)

// Bounds on what a bridge has set aside. They keep a side that refuses everything from filling the store of retained messages.
const (
	maxAside      = 10_000
	maxAsideBytes = 64 << 20
	asideSeconds  = 7 * 24 * 3600
)

var errAsideFull = errors.New("no room for more refused messages; `foxmq bridge skip --refused` removes them")

// aside is how much a bridge has set aside.
type aside struct {
	mu           sync.Mutex
	count, bytes int
}

func messageSize(m *replica.Message) int { return len(m.Topic) + len(m.Properties) + len(m.Payload) }

// reserve reports whether there is room for one more message, and takes it.
func (a *aside) reserve(m *replica.Message) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.count >= maxAside || a.bytes >= maxAsideBytes {
		return false
	}
	a.count, a.bytes = a.count+1, a.bytes+messageSize(m)
	return true
}

func (a *aside) len() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.count
}

// watchAside counts the messages again and again, since they expire and operators remove them.
func (o *owner) watchAside(ctx context.Context) {
	for more := true; more; more = sleep(ctx, time.Second) {
		count, bytes := 0, 0
		_ = o.cfg.Node.Do(func(m *replica.Machine) { // fails only if the node has stopped
			m.Retained(replica.RefusedTopics(o.spec.Name)+"+", "", func(r replica.Retained) bool {
				count, bytes = count+1, bytes+messageSize(r.Message)
				return count < maxAside
			})
		})
		o.aside.mu.Lock()
		o.aside.count, o.aside.bytes = count, bytes
		o.aside.mu.Unlock()
	}
}

// setAside retains the records at some positions of a batch, and clears the outcomes of those for which that succeeds.
func (o *owner) setAside(ctx context.Context, batch []*side.Record, outcomes []error, refused []int) (err error) {
	var commands []replica.Command
	for _, at := range refused {
		r := batch[at]
		m := r.Message
		m.Topic = cmp.Or(r.Event, m.Topic)
		var cmd *replica.Import
		if cmd, err = o.deadLetter(r.Place.String(), m, r.ClientID, outcomes[at]); err != nil {
			break
		}
		commands = append(commands, cmd)
	}
	if failed := o.publish(ctx, commands); failed != nil {
		return failed
	}
	for _, at := range refused[:len(commands)] {
		outcomes[at] = nil
	}
	return err
}

// deadLetter returns the command that retains a message under an ID. Repeating it has no effect.
func (o *owner) deadLetter(id string, m side.Message, client string, cause error) (*replica.Import, error) {
	reason := printable(cause.Error())
	notes := mqtt.UserProperties(nil).Add("foxmq-reason", reason).Add(replica.RefusedFrom, m.Topic).Add("foxmq-client", client)
	if len(m.Payload) == 0 { // it could not be retained
		m.Payload, notes = []byte{'-'}, notes.Add("foxmq-empty", "1")
	}
	cmd := &replica.Import{Name: o.spec.Name, Term: o.term, IfAbsent: true, Message: replica.Message{
		Topic: replica.RefusedTopics(o.spec.Name) + id, Payload: m.Payload, Properties: append(notes, m.Properties...),
		Expiry: asideSeconds, HasExpiry: true, QoS: 1, Retain: true,
	}}
	if !o.aside.reserve(&cmd.Message) {
		return nil, errAsideFull
	}
	if n := o.refused.Add(1); n&(n-1) == 0 { // the first, the second, the fourth and so on
		o.log.Warn("bridge sets a refused message aside", zap.String("topic", cmd.Message.Topic), zap.String("reason", reason), zap.Uint64("count", n))
	}
	return cmd, nil
}
