package users

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// Rights decides what a client may do; Rules documents the methods. An anonymous client's user is
// "". The methods are called for every packet and must not block.
type Rights interface {
	MayPublish(user, client, topic string, qos byte, retain bool) bool
	MayBid(user, client, topic string, qos byte) bool
	MayAddress(user, client, topic string, qos byte, retain bool) bool
	MayRead(user, client, filter string, qos byte) (some, all bool)
	MayReceive(user, client, topic string) bool
	MayJoin(user, client, queue, filter string, qos byte) (join, create bool)
	MayTake(user, client, queue, topic string) bool
	MayAskReceipt(user, client, request string, qos byte) bool
	PerClient(user string) []string
}

// Live implements Rights for rules that may change. The function returns the rules that a user
// has now.
type Live func(user string) *Rules

// MayPublish implements Rights.
func (l Live) MayPublish(user, client, topic string, qos byte, retain bool) bool {
	return l(user).MayPublish(user, client, topic, qos, retain)
}

// MayBid implements Rights.
func (l Live) MayBid(user, client, topic string, qos byte) bool {
	return l(user).MayBid(user, client, topic, qos)
}

// MayAddress implements Rights.
func (l Live) MayAddress(user, client, topic string, qos byte, retain bool) bool {
	return l(user).MayAddress(user, client, topic, qos, retain)
}

// MayRead implements Rights.
func (l Live) MayRead(user, client, filter string, qos byte) (some, all bool) {
	return l(user).MayRead(user, client, filter, qos)
}

// MayReceive implements Rights.
func (l Live) MayReceive(user, client, topic string) bool {
	return l(user).MayReceive(user, client, topic)
}

// MayJoin implements Rights.
func (l Live) MayJoin(user, client, queue, filter string, qos byte) (join, create bool) {
	return l(user).MayJoin(user, client, queue, filter, qos)
}

// MayTake implements Rights.
func (l Live) MayTake(user, client, queue, topic string) bool {
	return l(user).MayTake(user, client, queue, topic)
}

// MayAskReceipt implements Rights.
func (l Live) MayAskReceipt(user, client, request string, qos byte) bool {
	return l(user).MayAskReceipt(user, client, request, qos)
}

// PerClient implements Rights.
func (l Live) PerClient(user string) []string { return l(user).PerClient(user) }

// Question describes a publish or a subscription that a client wants to make.
type Question struct {
	User, Client string // an anonymous client's user is ""
	Subscribe    bool   // false: publish
	Topic        string // a topic name, or a filter if Subscribe is set
	QoS          byte
	Retain       bool

	Bid      bool // the message is a bid (see Rules.MayBid)
	Empty    bool // the message has no payload
	Program  bool // the client belongs to a program that embeds the node
	NewQueue bool // the queue does not exist, so that the subscription would create it
	// Plain means that $to/, $queue/ and $SYS/receipts/ have no special meaning. For example, it is
	// set for $to/ and $queue/ below machine level 6, and for $SYS/receipts/ in a SUBSCRIBE with
	// several filters.
	Plain bool

	sparkplug bool // set by Translate
}

// SetAction makes q ask about "publish", "subscribe" or "first" on a topic.
func (q *Question) SetAction(action, name string) error {
	if !slices.Contains(actions, action) {
		return fmt.Errorf("%q: want publish, subscribe or first", action)
	}

	q.Subscribe = action == "subscribe"
	q.Topic = name
	if action == "first" && !strings.HasPrefix(name, topic.FirstPrefix) {
		q.Topic = topic.FirstPrefix + name
	}
	return nil
}

// Check returns an error if the question is invalid.
func (q *Question) Check() error {
	_, _, valid := topic.Parse(q.Topic)
	switch {
	case !q.Subscribe:
		valid = topic.ValidName(q.Topic)
	case q.Joins():
		_, _, valid = topic.ParseQueue(q.Topic)
	}
	switch {
	case !valid && q.Subscribe:
		return fmt.Errorf("%q is not a topic filter", q.Topic)
	case !valid:
		return fmt.Errorf("%q is not a topic name", q.Topic)
	case q.QoS > 2:
		return fmt.Errorf("qos %d: want 0, 1 or 2", q.QoS)
	case q.Subscribe && q.Retain:
		return errors.New("only publishes have the flag RETAIN")
	}
	return nil
}

// Joins reports whether the question is about joining a queue.
func (q *Question) Joins() bool { return q.Subscribe && !q.Plain && topic.IsQueue(q.Topic) }

// Verdict is the answer to a Question.
type Verdict struct {
	May    bool
	Partly bool // the subscription is granted, but messages on some of its topics will not be delivered

	cause string // the reason for the answer, if it is not a rule
	note  string // a remark for Explain
}

// Decide answers a valid question. The broker and Explain both call it, so that they cannot differ.
func (q *Question) Decide(r Rights) Verdict {
	switch {
	case !q.Subscribe:
		return q.decidePublish(r)
	case q.Joins():
		return q.decideJoin(r)
	case !q.Plain && strings.HasPrefix(q.Topic, topic.ReceiptPrefix):
		if !r.MayAskReceipt(q.User, q.Client, q.Topic, q.QoS) {
			return Verdict{}
		}
		return Verdict{May: true, note: "only for messages that the client has published or may read"}
	}
	group, filter, _ := topic.Parse(q.Topic)
	some, all := r.MayRead(q.User, q.Client, filter, q.QoS)

	// Not for shared subscriptions: a message that the client may not read would be lost to
	// the group.
	partly := some && !all && group == ""
	v := Verdict{May: all || partly, Partly: partly}
	if !q.Plain && topic.IsDirect(filter) {
		v.note = "a direct message reaches its client without a subscription or a permission"
	}
	return v
}

func (q *Question) decidePublish(r Rights) Verdict {
	// A retained message from before $to/ and $queue/ became special must still be deletable.
	clears := q.Retain && q.Empty
	switch name := q.Topic; {
	case !strings.HasPrefix(name, "$"): // most topics
	case topic.IsSystem(name) && name != topic.BridgeState(q.Client):
		return Verdict{cause: "topics below $SYS are read-only"}
	case strings.HasPrefix(name, topic.FirstPrefix):
		return q.decideFirst(r)
	case topic.IsNotice(name) && !clears:
		return Verdict{cause: "only the cluster publishes on this topic"}
	case strings.HasPrefix(name, topic.ClientPrefix) && !q.Program:
		return q.decideReply(r)
	case strings.HasPrefix(name, topic.ProgramPrefix) && !q.Program:
		return Verdict{cause: "topics below $foxmq/ are read-only"}
	case q.Plain:
	case topic.IsQueue(name) && !clears:
		return Verdict{cause: "to fill a queue, publish to a topic that its filter matches"}
	case topic.IsDirect(name) && topic.Recipient(name) == "" && !clears:
		return Verdict{cause: "want $to/<client id>, with / + # % written as %2F %2B %23 %25"}
	case topic.IsDirect(name):
		return Verdict{May: r.MayAddress(q.User, q.Client, name, q.QoS, q.Retain)}
	}

	if q.Bid {
		return Verdict{May: r.MayBid(q.User, q.Client, q.Topic, q.QoS)}
	}
	return Verdict{May: r.MayPublish(q.User, q.Client, q.Topic, q.QoS, q.Retain)}
}

// decideReply answers for a reply to an embedding program.
func (q *Question) decideReply(r Rights) Verdict {
	// The topic ends with its requester, so nobody would ever read or delete a retained reply.
	if q.Retain {
		return Verdict{cause: "a reply below " + topic.ClientPrefix + " cannot be retained"}
	}
	return Verdict{May: r.MayPublish(q.User, q.Client, q.Topic, q.QoS, false)}
}

// decideFirst answers for $foxmq/first/TOPIC, which retains a message on TOPIC only if nothing is
// retained there yet.
func (q *Question) decideFirst(r Rights) Verdict {
	name := strings.TrimPrefix(q.Topic, topic.FirstPrefix)
	switch {
	case name == "" || name[0] == '$':
		return Verdict{cause: "want $foxmq/first/TOPIC, where TOPIC does not begin with $"}
	case !r.MayReceive(q.User, q.Client, name):
		return Verdict{cause: "a condition needs the right to subscribe to its topic"}
	}
	return Verdict{May: r.MayBid(q.User, q.Client, name, q.QoS)}
}

func (q *Question) decideJoin(r Rights) Verdict {
	name, filter, _ := topic.ParseQueue(q.Topic)
	known := filter != ""
	if !known { // the queue's filter is unknown, so assume the widest
		filter = "#"
	}
	switch join, create := r.MayJoin(q.User, q.Client, name, filter, q.QoS); {
	case !join || create || !known:
		return Verdict{May: join}
	case q.NewQueue:
		return Verdict{cause: "the queue does not exist, and the client may only join it"}
	}
	return Verdict{May: true, note: "it may join the queue, but not create it"}
}
