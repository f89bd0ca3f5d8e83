package bridge

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/replica"
)

// Bounds on what a bridge has set aside. They keep a side that refuses everything from filling the store of retained messages.
const (
	maxAside      = 10_000
	maxAsideBytes = 64 << 20
	asideSeconds  = 7 * 24 * 3600
)

var errAsideFull = errors.New("no room for more refused messages; `foxmq bridge refused` sends or deletes them")

// aside is how much a bridge has set aside.
type aside struct {
	mu           sync.Mutex
	count, bytes int
	latest       string // the topic and the reason of the newest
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

func (a *aside) last() string {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.latest
}

// watchAside counts the messages again and again, since they expire and operators remove them.
func (o *owner) watchAside(ctx context.Context) {
	for more := true; more; more = sleep(ctx, time.Second) {
		count, bytes, newest, latest := 0, 0, replica.Retained{}, ""
		_ = o.cfg.Node.Do(func(m *replica.Machine) { // fails only if the node has stopped
			m.Retained(replica.RefusedTopics(o.spec.Name)+"+", "", func(r replica.Retained) bool {
				if count, bytes = count+1, bytes+messageSize(r.Message); r.Index > newest.Index {
					newest = r
				}
				return count < maxAside
			})
		})
		if count > 0 {
			l := readLetter(newest.Message)
			latest = printable(fmt.Sprintf("%.100s: %s", strings.ReplaceAll(l.Message.Topic, `"`, "'"), l.Reason))
		}
		o.aside.mu.Lock()
		o.aside.count, o.aside.bytes, o.aside.latest = count, bytes, latest
		o.aside.mu.Unlock()
	}
}

// setAside retains the records at some positions of a batch, and clears the outcomes of those for which that succeeds.
func (o *owner) setAside(ctx context.Context, batch []*connector.Record, outcomes []error, refused []int) (err error) {
	var commands []replica.Command
	for _, at := range refused {
		r := batch[at]
		l := letter{Message: inward(&r.Message), Client: r.ClientID, Reason: outcomes[at].Error()}
		l.Message.Topic, l.Time, l.User, l.Event, l.Ending = cmp.Or(r.Event, r.Topic), r.Time.UTC(), r.Username, r.Event, r.Reason
		l.Node, _ = strconv.Atoi(r.Node) // the bridge has written it
		var cmd *replica.Import
		if cmd, err = o.retain(r.Place.String(), &l); err != nil {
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

// refuse returns the command that sets an incoming message aside. Its mapped form is to, which no client could have published.
func (in *inbox) refuse(m *connector.Incoming, to replica.Message, cause error) (*replica.Import, error) {
	l := letter{Client: in.client, Reason: fmt.Sprintf("%v, received from %.100q", cause, m.Name)}
	if m.From >= 0 {
		l.From, l.Topic, l.Name, l.Key = in.plan.In[m.From].From, []byte(m.Topic), []byte(m.Name), []byte(m.Key)
	}
	l.Message, to.Topic = to, "-"
	if l.Cut = in.cfg.Stream.Check(&to) != nil; l.Cut { // the topic is not all that is wrong
		l.Message = replica.Message{Topic: l.Message.Topic, Payload: to.Payload[:min(len(to.Payload), maxInvalid)]}
	}
	l.Message.Topic = printable(l.Message.Topic)
	return in.retain(incomingID+rand.Text(), &l)
}

// retain returns the command that retains a message under an ID. Repeating it has no effect.
func (o *owner) retain(id string, l *letter) (*replica.Import, error) {
	cmd := &replica.Import{Name: o.spec.Name, Term: o.term, IfAbsent: true, Message: replica.Message{
		Topic: replica.RefusedTopics(o.spec.Name) + id, Expiry: asideSeconds, HasExpiry: true, QoS: 1, Retain: true,
	}}
	l.Reason = printable(l.Reason)
	cmd.Message.Payload, cmd.Message.Properties = l.seal()
	if !o.aside.reserve(&cmd.Message) {
		return nil, errAsideFull
	}
	if n := o.refused.Add(1); n&(n-1) == 0 { // the first, the second, the fourth and so on
		o.log.Warn("bridge sets a refused message aside", zap.String("topic", cmd.Message.Topic), zap.String("reason", l.Reason), zap.Uint64("count", n))
	}
	return cmd, nil
}

// Refusal is a message that a bridge has set aside.
type Refusal struct {
	Bridge   string    `json:"bridge"`
	ID       string    `json:"id" jsonschema:"the message is retained on $foxmq/refused/BRIDGE/ID"`
	Incoming bool      `json:"incoming" jsonschema:"whether it came from the other side"`
	Topic    string    `json:"topic" jsonschema:"that it had; for a client event, the event's name"`
	Client   string    `json:"clientid"`
	Size     int       `json:"payload_size"`
	Time     time.Time `json:"refused_at"`
	Reason   string    `json:"reason" jsonschema:"for viewers without what it quotes"`
}

// Refusals is a page of them.
type Refusals struct {
	Data   []Refusal `json:"data"`
	Cursor string    `json:"cursor,omitzero" jsonschema:"asks for the next page; absent on the last"`
}

// Refusals lists what a bridge has set aside, or with the name "+" all bridges, also those that are gone.
func (b *Bridges) Refusals(name, cursor string, limit int) (Refusals, error) {
	var found []replica.Retained
	err := b.cfg.Node.Do(func(m *replica.Machine) {
		m.Retained(replica.RefusedTopics(name)+"+", cursor, func(r replica.Retained) bool {
			found = append(found, r)
			return len(found) <= limit
		})
	})
	page := Refusals{Data: []Refusal{}}
	if len(found) > limit {
		found, page.Cursor = found[:limit], found[limit-1].Message.Topic
	}
	for _, r := range found {
		l := readLetter(r.Message)
		owner, id, _ := strings.Cut(strings.TrimPrefix(r.Message.Topic, replica.RefusedPrefix), "/")
		page.Data = append(page.Data, Refusal{
			Bridge: owner, ID: id, Incoming: strings.HasPrefix(id, incomingID), Topic: l.Message.Topic, Client: l.Client,
			Size: len(l.Message.Payload), Time: time.Unix(0, r.Time+r.Gaps).UTC(), Reason: l.Reason,
		})
	}
	return page, err
}
