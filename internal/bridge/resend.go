package bridge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/bridge/spec"
	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/bridges"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/leaf"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// Errors of Resend.
var (
	ErrResendLevel = errors.New(
		"sending again needs machine level 7; `foxmq level` says which nodes hold the cluster back",
	)
	ErrNoDeadLetter = errors.New("no such message is set aside; `foxmq bridge refused list` has their IDs")
)

// Resent is the result of Resend: how many dead letters were sent again, and how many were not.
type Resent struct {
	Sent   int    `json:"sent" jsonschema:"messages that were queued for the bridge again, or published"`
	Kept   int    `json:"kept" jsonschema:"messages that are still set aside"`
	Reason string `json:"reason,omitzero" jsonschema:"why the first of the kept messages was not sent"`
}

// Resend sends a dead letter again. The ID "+" selects all dead letters of the bridge, oldest
// first. Incoming ones are published on the topic `to`; if that is empty, the bridge's present
// rules choose the topic.
func (b *Bridges) Resend(ctx context.Context, name, id, to string) (done Resent, err error) {
	var found []replica.Retained
	var current uint64
	if err = b.catchUp(ctx); err == nil {
		err = b.cfg.Node.Do(func(m *replica.Machine) {
			current = m.Level()
			m.Retained(bridges.RefusedTopics(name)+id, "", func(r replica.Retained) bool {
				found = append(found, r)
				return true
			})
		})
	}
	switch {
	case err != nil:
		return done, err
	case current < level.BridgeResends:
		return done, ErrResendLevel
	case found == nil && (id != "+" || b.state(name).Name == ""):
		return done, ErrNoDeadLetter
	}
	slices.SortFunc(found, func(a, b replica.Retained) int { return cmp.Compare(a.Index, b.Index) })
	var commands []command.Command
	p, _ := spec.Of(&b.state(name).BridgeSpec) // nil if the bridge is gone
	backlog := b.backlog(b.state(name))
	for _, r := range found {
		cmd := &command.Resend{Name: name, ID: strings.TrimPrefix(r.Message.Topic, bridges.RefusedTopics(name))}
		if l := decodeDeadLetter(r.Message); strings.HasPrefix(cmd.ID, incomingID) {
			cmd.Message, err = b.republish(p, &l, to)
		} else if err = b.checkResend(p, &l, cmd.ID, backlog); err == nil {
			l.Original, _ = connector.ParseRecordID(cmd.ID) // an invalid ID names no record
			cmd.Message.Topic = command.ResendPrefix + name
			cmd.Message.Payload, cmd.Message.Properties = l.encode()
			err = connector.Want(to == "", "it is an outgoing message, so only the bridge's rules choose the topic")
			backlog += int64(recordOverhead + messageSize(&cmd.Message))
		}
		if err != nil {
			done.keep(cmd.ID, err.Error())
		} else {
			commands = append(commands, cmd)
		}
	}
	outcomes, err := b.cfg.Stream.Order(ctx, fair.Key{Client: math.MaxUint64}, commands...)
	for i, outcome := range outcomes {
		switch outcome {
		case effect.Applied:
			done.Sent++
		case effect.Repeated:
		case effect.Stale:
			done.keep(commands[i].(*command.Resend).ID, "this node was declared dead meanwhile; try again")
		default:
			done.keep(commands[i].(*command.Resend).ID,
				"memory, a queue or the store of retained messages is full, or the bridge is gone")
		}
	}
	return done, err
}

func (r *Resent) keep(id, reason string) {
	r.Kept, r.Reason = r.Kept+1, cmp.Or(r.Reason, id+": "+reason)
}

// checkResend returns an error if the bridge would drop an outgoing dead letter once it is back in
// the stream.
func (b *Bridges) checkResend(p *spec.Plan, l *deadLetter, id string, backlog int64) error {
	if p == nil {
		return errors.New("the message's bridge was removed; configure a bridge of the same name")
	}
	record, _ := connector.ParseRecordID(id) // an invalid id gives the zero ID, which never counts as erased
	ordered := b.steady(record.Index, l.Time)
	expired := l.Message.HasExpiry && !l.Time.IsZero() &&
		b.cfg.Stream.Age(ordered) >= time.Duration(l.Message.Expiry)*time.Second

	tooOld := false
	if rule := p.Match(l.Message.Topic); rule != nil && rule.MaxAge.Duration() > 0 && l.Event == "" {
		tooOld = !l.Time.IsZero() && b.cfg.Stream.Age(ordered) >= rule.MaxAge.Duration()
	}
	return cmp.Or(
		connector.Want(slices.Contains(p.Events, l.Event) || l.Event == "" && p.Match(l.Message.Topic) != nil,
			"no rule of the bridge sends it"),
		connector.Want(!b.cfg.History.Erased(history.MessageID{Index: record.Index, Number: record.Number}),
			"the original message was erased from the history"),
		connector.Want(!expired || p.MQTT == nil && !p.Traits.Replies, "it has expired"),
		connector.Want(!tooOld, "it is older than its rule's max-age"),
		connector.Want(backlog < p.Limit.Bytes()/2,
			"the backlog is at half of its limit; try again when it is smaller"),
	)
}

// republish returns the message to publish for an incoming dead letter.
func (b *Bridges) republish(p *spec.Plan, l *deadLetter, to string) (m command.Message, err error) {
	m = l.Message
	for i := 0; to == "" && p != nil && i < len(p.In); i++ {
		if p.In[i].From == l.From {
			to = p.In[i].Map(spec.Fields{Topic: string(l.Topic), Name: string(l.Name), Key: string(l.Key)})
		}
	}
	m.Topic = to

	switch {
	case l.Cut:
		return m, errors.New("only a part of the message was kept when it was set aside, so it cannot be published")
	case to == "":
		return m, errors.New("no rule gives it a topic; add a rule, or name a topic")
	case to[0] == '$':
		return m, fmt.Errorf("the topic %.100q begins with $; change the rule, or name another topic", to)
	case b.refuses(to, ""):
		return m, fmt.Errorf("a bridge that forwards the topic %.100q has a full backlog; try again later", to)
	}
	return m, b.cfg.Stream.Check(&m)
}

// unwrap undoes the wrapping of Resend, which puts an outgoing dead letter back into the stream
// under a special topic. If the dead letter is this bridge's, it returns the original message and
// time. If it is another bridge's, it returns an item marked Erased, which callers skip. It returns
// other items unchanged.
func (o *owner) unwrap(item *leaf.Item, at int64) (*leaf.Item, int64) {
	if !strings.HasPrefix(item.Topic, command.ResendPrefix) {
		return item, at
	}

	l, ours := o.resentLetter(item)
	if !ours {
		return &leaf.Item{Kind: leaf.Message, Erased: true}, at
	}
	m := &l.Message
	original := &leaf.Item{
		Kind:       leaf.Message,
		Node:       l.Node,
		ClientID:   l.Client,
		User:       l.User,
		Number:     item.Number,
		Topic:      m.Topic,
		QoS:        m.QoS,
		Retain:     m.Retain,
		HasExpiry:  m.HasExpiry,
		Expiry:     m.Expiry,
		Properties: m.Properties,
		Payload:    m.Payload,
	}
	for kind, event := range clientEvents {
		if event.name == l.Event && event.reason == l.Ending {
			original.Kind = kind
		}
	}
	if !l.Time.IsZero() {
		at = l.Time.UnixNano()
	}
	return original, at
}

// resentLetter returns the dead letter in an item, if Resend has made that for this bridge.
func (o *owner) resentLetter(item *leaf.Item) (_ deadLetter, ours bool) {
	name, resent := strings.CutPrefix(item.Topic, command.ResendPrefix)

	// A faulty follower can publish under any client ID, but only members take operators' commands.
	byOperator := item.ClientID == o.client && !follower.Is(item.Node)
	if !resent || name != o.spec.Name || !byOperator || item.Erased {
		return deadLetter{}, false
	}
	return decodeDeadLetter(&command.Message{Payload: item.Payload, Properties: item.Properties}), true
}
