package bridge

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/bridges"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// A dead letter is a refused message, stored as a retained message below $foxmq/refused/. These
// bounds apply to each bridge, so that a remote system that refuses everything cannot fill the
// store of retained messages.
const (
	maxDeadLetters     = 10_000
	maxDeadLetterBytes = 64 << 20
	deadLetterSeconds  = 7 * 24 * 3600
)

var errDeadLettersFull = errors.New("no room for more refused messages; `foxmq bridge refused` sends or deletes them")

// deadLetterUsage is the number and size of a bridge's dead letters.
type deadLetterUsage struct {
	mu           sync.Mutex
	count, bytes int
	latest       string // the topic and the reason of the newest dead letter
}

func messageSize(m *command.Message) int { return len(m.Topic) + len(m.Properties) + len(m.Payload) }

// reserve adds m, which stores l, to the usage and returns true, or returns false if the bridge has
// no room for another dead letter.
func (u *deadLetterUsage) reserve(m *command.Message, l *deadLetter) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.atLimit() {
		return false
	}
	u.count, u.bytes = u.count+1, u.bytes+messageSize(m)
	u.latest = l.summary()
	return true
}

func (u *deadLetterUsage) hasRoom() bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	return !u.atLimit()
}

// atLimit reports whether no further dead letter fits. The caller holds mu.
func (u *deadLetterUsage) atLimit() bool {
	return u.count >= maxDeadLetters || u.bytes >= maxDeadLetterBytes
}

func (u *deadLetterUsage) get() (count int, latest string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.count, u.latest
}

// watchDeadLetters recounts the dead letters every second, since they expire and operators
// delete them.
func (o *owner) watchDeadLetters(ctx context.Context) {
	for more := true; more; more = pace.Sleep(ctx, time.Second) {
		count := 0
		bytes := 0
		newest := replica.Retained{}
		latest := ""
		_ = o.cfg.Node.Do(func(m *replica.Machine) { // fails only if the node has stopped
			m.Retained(bridges.RefusedTopics(o.spec.Name)+"+", "", func(r replica.Retained) bool {
				count, bytes = count+1, bytes+messageSize(r.Message)
				if r.Index > newest.Index {
					newest = r
				}
				return count < maxDeadLetters
			})
		})
		if count > 0 {
			l := decodeDeadLetter(newest.Message)
			latest = l.summary()
		}
		o.deadLetters.mu.Lock()
		o.deadLetters.count = count
		o.deadLetters.bytes = bytes
		o.deadLetters.latest = latest
		o.deadLetters.mu.Unlock()
	}
}

// storeDeadLetters stores batch[i] as a dead letter for each i in refused. If that succeeds, it
// sets outcomes[i] to nil (finished).
func (o *owner) storeDeadLetters(
	ctx context.Context, batch []*connector.Record, outcomes []error, refused []int,
) (err error) {
	var commands []command.Command
	for _, at := range refused {
		r := batch[at]
		l := deadLetter{Message: command.Message(r.Message), Client: r.ClientID, Reason: outcomes[at].Error()}
		l.Message.Topic = cmp.Or(r.Event, r.Topic)
		l.Time = r.Time.UTC()
		l.User = r.Username
		l.Event = r.Event
		l.Ending = r.Reason
		l.Node, _ = strconv.Atoi(r.Node) // always a number: appendRecords has formatted it
		var cmd *command.Import
		cmd, err = o.retain(r.ID.String(), &l)
		if err != nil {
			break
		}
		commands = append(commands, cmd)
	}
	stored, failed := o.cfg.Stream.Order(ctx, o.submitter(), commands...)
	for i, outcome := range stored {
		switch outcome {
		case effect.Applied, effect.Repeated:
			outcomes[refused[i]] = nil
		case effect.Full:
			return errNoRoom
		default:
			return errDeposed
		}
	}
	return cmp.Or(failed, err)
}

// refuse returns the command that stores an incoming message as a dead letter. The argument `to` is
// the message as the bridge's rule would have published it.
func (in *inbox) refuse(m *connector.Incoming, to command.Message, cause error) (*command.Import, error) {
	l := deadLetter{Client: in.client, Reason: fmt.Sprintf("%v, received from %.100q", cause, m.Name)}
	if m.From >= 0 {
		l.From = in.plan.In[m.From].From
		l.Topic = []byte(m.Topic)
		l.Name = []byte(m.Name)
		l.Key = []byte(m.Key)
	}
	l.Message, to.Topic = to, "-"

	invalid := in.cfg.Stream.Check(&to)
	l.Cut = invalid != nil && !errors.Is(invalid, mqtt.ErrUnsafeText)
	if l.Cut {
		// Still invalid with a valid topic, so keep only the payload's start.
		l.Message = command.Message{Topic: l.Message.Topic, Payload: to.Payload[:min(len(to.Payload), maxInvalid)]}
	}
	l.Message.Topic = printable(l.Message.Topic)
	return in.retain(incomingID+rand.Text(), &l)
}

// retain returns the command that stores a dead letter as a retained message under the given ID.
// Repeating the command has no effect.
func (o *owner) retain(id string, l *deadLetter) (*command.Import, error) {
	cmd := &command.Import{Name: o.spec.Name, Term: o.term, IfAbsent: true, Message: command.Message{
		Topic:     bridges.RefusedTopics(o.spec.Name) + id,
		Expiry:    deadLetterSeconds,
		HasExpiry: true,
		QoS:       1,
		Retain:    true,
	}}
	l.Reason = printable(l.Reason)
	cmd.Message.Payload, cmd.Message.Properties = l.encode()
	if !o.deadLetters.reserve(&cmd.Message, l) {
		return nil, errDeadLettersFull
	}
	if n := o.refused.Add(1); n&(n-1) == 0 { // log only when the count is a power of two
		o.log.Warn("bridge sets a refused message aside",
			zap.String("topic", cmd.Message.Topic), zap.String("reason", l.Reason), zap.Uint64("count", n))
	}
	return cmd, nil
}

// Refusal describes a dead letter.
type Refusal struct {
	Bridge   string    `json:"bridge"`
	ID       string    `json:"id" jsonschema:"the message is retained on $foxmq/refused/BRIDGE/ID"`
	Incoming bool      `json:"incoming" jsonschema:"whether it came from the remote system"`
	Topic    string    `json:"topic" jsonschema:"the original topic; for a client event, the event's name"`
	Client   string    `json:"clientid"`
	Size     int       `json:"payload_size"`
	Time     time.Time `json:"refused_at"`
	Reason   string    `json:"reason" jsonschema:"why it was refused; the viewer role gets it without quoted text"`
}

// Refusals is one page of dead letters.
type Refusals struct {
	Data   []Refusal `json:"data"`
	Cursor string    `json:"cursor,omitzero" jsonschema:"pass this as the parameter cursor to get the next page; absent on the last page"`
}

// Refusals lists a bridge's dead letters. The name "+" lists those of all bridges, including
// removed ones.
func (b *Bridges) Refusals(name, cursor string, limit int) (Refusals, error) {
	var found []replica.Retained
	err := b.cfg.Node.Do(func(m *replica.Machine) {
		m.Retained(bridges.RefusedTopics(name)+"+", cursor, func(r replica.Retained) bool {
			found = append(found, r)
			return len(found) <= limit
		})
	})
	page := Refusals{Data: []Refusal{}}
	if len(found) > limit {
		found, page.Cursor = found[:limit], found[limit-1].Message.Topic
	}
	for _, r := range found {
		l := decodeDeadLetter(r.Message)
		owner, id, _ := strings.Cut(strings.TrimPrefix(r.Message.Topic, bridges.RefusedPrefix), "/")
		page.Data = append(page.Data, Refusal{
			Bridge:   owner,
			ID:       id,
			Incoming: strings.HasPrefix(id, incomingID),
			Topic:    l.Message.Topic,
			Client:   l.Client,
			Size:     len(l.Message.Payload),
			Time:     time.Unix(0, r.Time+r.Gaps).UTC(),
			Reason:   l.Reason,
		})
	}
	return page, err
}

// incomingID is the prefix of the IDs of incoming dead letters. An outgoing dead letter has its
// connector.RecordID as its ID.
const incomingID = "in-"

// The user properties that precede a dead letter's original ones, in this order.
// bridges.RefusedFrom comes before clientProperty.
const (
	reasonProperty  = "foxmq-reason"
	detailsProperty = "foxmq-details" // absent in dead letters that were stored at machine level 6
	clientProperty  = "foxmq-client"
	emptyProperty   = "foxmq-empty" // marks an empty payload, which is stored as "-" because MQTT cannot retain it
)

// deadLetter is a refused message with all that is needed to send it again.
type deadLetter struct {
	Message        command.Message // with its original topic
	Reason, Client string
	details
}

// summary returns the topic and the reason. Only the reason has quotes, which Redact looks for.
func (l *deadLetter) summary() string {
	return printable(fmt.Sprintf("%.100s: %s", strings.ReplaceAll(l.Message.Topic, `"`, "'"), l.Reason))
}

// details are stored as JSON in detailsProperty.
type details struct {
	QoS    byte    `json:"qos"`
	Retain bool    `json:"retain,omitzero"`
	Expiry *uint32 `json:"expiry,omitzero"`
	Empty  bool    `json:"empty,omitzero"`

	// Only for outgoing messages.
	Time   time.Time `json:"time,omitzero"`
	Node   int       `json:"node,omitzero"`
	User   string    `json:"user,omitzero"`
	Event  string    `json:"event,omitzero"`
	Ending string    `json:"ending,omitzero"` // the reason of a disconnection

	// Only for the copy that Resend puts into the stream: the ID of the refused record.
	Original connector.RecordID `json:"original,omitzero"`

	// Only for incoming messages: the matching rule, and the values for its topic template's
	// placeholders (bytes: they may not be UTF-8).
	From  string `json:"from,omitzero"`
	Topic []byte `json:"topic,omitempty"`
	Name  []byte `json:"name,omitempty"`
	Key   []byte `json:"key,omitempty"`
	Cut   bool   `json:"cut,omitzero"` // payload or properties are incomplete
}

// encode returns the payload and properties of the retained message that stores the dead letter.
func (l *deadLetter) encode() (payload, properties []byte) {
	const longest = 60_000 // a property has at most 65,535 bytes
	m, d := &l.Message, l.details
	d.QoS = m.QoS
	d.Retain = m.Retain
	d.Empty = len(m.Payload) == 0
	if m.HasExpiry {
		d.Expiry = &m.Expiry
	}
	text, _ := json.Marshal(d) // none of these types can fail
	if len(text) > longest {
		d.User = ""
		d.From = ""
		d.Topic = nil
		d.Name = nil
		d.Key = nil
		text, _ = json.Marshal(d)
	}
	notes := mqtt.UserProperties(nil).Add(reasonProperty, l.Reason).Add(detailsProperty,
		string(text)).Add(bridges.RefusedFrom, m.Topic).Add(clientProperty, l.Client)
	payload = m.Payload
	if len(payload) == 0 {
		payload, notes = []byte{'-'}, notes.Add(emptyProperty, "1")
	}
	return payload, append(notes, m.Properties...)
}

// decodeDeadLetter is the inverse of encode. It relies on the order of the properties, since a
// publisher may use the same names.
func decodeDeadLetter(kept *command.Message) (l deadLetter) {
	m := &l.Message
	m.Payload, m.Properties = kept.Payload, kept.Properties
	next := func(want string) string {
		for name, value := range mqtt.UserProperties(m.Properties).All() {
			if name != want {
				break
			}
			m.Properties = m.Properties[len(mqtt.UserProperties(nil).Add(name, value)):]
			return value
		}
		return ""
	}
	l.Reason = next(reasonProperty)
	detailed := json.Unmarshal([]byte(next(detailsProperty)), &l.details) == nil
	m.Topic, l.Client = next(bridges.RefusedFrom), next(clientProperty)
	if (l.Empty || !detailed && string(m.Payload) == "-") && next(emptyProperty) != "" {
		m.Payload = nil
	}
	if !detailed {
		l.QoS, l.Cut = 1, len(m.Payload) == maxInvalid
		if m.Payload == nil && m.Topic == connector.Connected {
			l.Event = m.Topic
		} else if m.Payload == nil && m.Topic == connector.Disconnected {
			l.Event, l.Ending = m.Topic, "closed"
		}
	}
	m.QoS = l.QoS
	m.Retain = l.Retain
	m.HasExpiry = l.Expiry != nil
	if m.HasExpiry {
		m.Expiry = *l.Expiry
	}
	return l
}
