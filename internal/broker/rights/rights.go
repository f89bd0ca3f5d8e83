// Package rights decides what a user may do with a client ID. Package users evaluates the rules. This
// package adds what depends on the node: Sparkplug certificates, copies of messages that bridges
// have refused, and topics whose meaning depends on the machine level.
//
// It needs no connection, so a stored will is judged by the same code as a connected client.
package rights

import (
	"strings"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/bridges"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/users"
)

// Settings are the properties of a node that change what a topic means.
type Settings struct {
	Sparkplug bool          // births are copied below topic.CertificatePrefix
	Level     func() uint64 // returns the level of the state machine; nil means level 1
}

func (s *Settings) supports(feature uint64) bool { return s.Level != nil && s.Level() >= feature }

// Client is a user and a client ID, with the rules that apply to them.
type Client struct {
	User    string // "" for an anonymous client
	ID      string
	Rules   users.Rights
	Program bool // the client belongs to a program that embeds the node
	Settings
}

// Decide checks a permission, with the same function that `foxmq user may` uses. It changes q.
func (c *Client) Decide(q *users.Question) users.Verdict {
	q.User = c.User
	q.Client = c.ID
	q.Program = c.Program
	v := q.Decide(c.Rules)

	// A right to a Sparkplug certificate needs the same right to the birth that it copies.
	if v.May && c.Sparkplug {
		q.Topic = topic.Births(q.Topic)
		if q.Topic != "" {
			v.May = q.Decide(c.Rules).May
		}
	}
	return v
}

// MayPublish reports whether the client may publish a message. The argument empty is true if the
// message has no payload.
func (c *Client) MayPublish(name string, qos byte, retain, empty bool) bool {
	// For most publishes only the rules decide, and a Question would cost more than they do. The
	// broker's mayPublish takes the same shortcut before it gets here.
	if !strings.HasPrefix(name, "$") {
		return c.Rules.MayPublish(c.User, c.ID, name, qos, retain)
	}

	// A client may clear a Sparkplug certificate, but only a birth may set one.
	clears := empty && retain
	if !clears && c.isCertificate(name) {
		return false
	}

	reserved := topic.IsDirect(name) || topic.IsQueue(name)
	plain := reserved && !c.supports(level.Queues)
	return c.Decide(&users.Question{Topic: name, QoS: qos, Retain: retain, Empty: empty, Plain: plain}).May
}

// MayBid reports whether the client may retain a message on a topic where none is retained yet.
func (c *Client) MayBid(name string, qos byte) bool {
	// Only a birth may set a Sparkplug certificate.
	if c.isCertificate(name) {
		return false
	}
	return c.Decide(&users.Question{Topic: name, QoS: qos, Retain: true, Bid: true}).May
}

func (c *Client) isCertificate(name string) bool {
	return c.Sparkplug && strings.HasPrefix(name, topic.CertificatePrefix)
}

// MayReceiveOriginal checks messages that a bridge failed to pass on, and published under
// bridges.RefusedPrefix instead. A client gets such a message only if it may read the original
// topic. No client gets one that is being sent back to its bridge (command.ResendPrefix).
func (c *Client) MayReceiveOriginal(name string, properties []byte) bool {
	if !strings.HasPrefix(name, topic.ProgramPrefix) {
		return c.mayReceiveBirth(name)
	}

	// A client's message from before the topic was reserved; the broker's own notices skip
	// this check.
	if topic.IsNotice(name) {
		return !c.supports(level.Notices)
	}
	if !strings.HasPrefix(name, bridges.RefusedPrefix) {
		return !strings.HasPrefix(name, command.ResendPrefix)
	}

	// The first match was added by the bridge, not the publisher.
	for key, original := range mqtt.UserProperties(properties).All() {
		if key != bridges.RefusedFrom {
			continue
		}

		// If the original was refused too, by another bridge, the next match names its topic.
		may := c.Rules.MayReceive(c.User, c.ID, original) && c.mayReceiveBirth(original)
		if !may || !strings.HasPrefix(original, bridges.RefusedPrefix) {
			return may
		}
	}
	return true
}

// mayReceiveBirth returns false for a Sparkplug certificate whose birth the client may not read.
func (c *Client) mayReceiveBirth(name string) bool {
	birth, ok := strings.CutPrefix(name, topic.CertificatePrefix)
	return !ok || !c.Sparkplug || c.Rules.MayReceive(c.User, c.ID, birth)
}
