package client

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/util/container"
)

// Position locates a message in the stream of all messages. It is zero if unknown: a server in
// another process reports it only with Options.Positions.
type Position struct {
	Index  uint64
	Time   time.Time
	Number uint32 // tells apart messages with the same Index
}

// String returns the index, followed by a dot and the number unless that is 0.
func (p Position) String() string {
	if p.Number == 0 {
		return strconv.FormatUint(p.Index, 10)
	}
	return fmt.Sprintf("%d.%d", p.Index, p.Number)
}

// TakePosition removes from f the user properties that carry a message's position. It returns that
// position, or zero if there is none.
func TakePosition(f *mqtt.Forwarded) (at Position) {
	var others mqtt.UserProperties
	for name, value := range f.UserProperties.All() {
		switch name {
		case "foxmq-index":
			at.Index, _ = strconv.ParseUint(value, 10, 64) // 0 if it is not a number
		case "foxmq-time":
			at.Time, _ = time.Parse(time.RFC3339Nano, value)
		case "foxmq-number":
			number, _ := strconv.ParseUint(value, 10, 32)
			at.Number = uint32(number)
		default:
			others = others.Add(name, value)
		}
	}
	f.UserProperties = others
	return at
}

// ErrNoHistory means that the server has ignored Feed.From.
var ErrNoHistory = errors.New(
	"the server cannot read messages back; that needs MQTT 5 and a FoxMQ node with --keep-stream",
)

// progressTopic is the topic on which the server reports how far a subscription has advanced in the
// history. Clients cannot publish to it.
const progressTopic = "$SYS/progress"

// bookmark is the position in the history at which a Subscriber with Feed.From resumes when it
// subscribes again.
type bookmark struct {
	from string // the value for the user property foxmq-from; if empty, the position in properties is used
	// The encoded MQTT properties of the message that the bookmark refers to, which carry its
	// position. They are decoded only when needed.
	properties []byte
	again      bool // resume with that message itself, not after it
}

// hasPosition reports whether a message shows how far the subscriber has read. Direct messages to a
// client ($to/<client id>) do not, because they are delivered ahead of older messages from the
// history. Nor do the cluster's own messages (topic.IsNotice).
func hasPosition(p *mqtt.Publish) bool {
	return bytes.Contains(p.Forward, []byte("foxmq-index")) &&
		!strings.HasPrefix(p.Topic, "$to/") && !topic.IsNotice(p.Topic)
}

// setProgress moves the bookmark to the position in a progress message.
func (b *bookmark) setProgress(p *mqtt.Publish) {
	*b = bookmark{from: string(p.Payload), properties: p.Forward}
}

// setAfter moves the bookmark to just after a message.
func (b *bookmark) setAfter(p *mqtt.Publish) {
	if hasPosition(p) {
		*b = bookmark{properties: append(b.properties[:0], p.Forward...)}
	}
}

// setBefore moves the bookmark back, so that reading resumes with the first of the messages that
// has a position.
func (b *bookmark) setBefore(messages []*Received) {
	if r := container.Find(messages, func(r *Received) bool { return hasPosition(&r.Publish) }); r != nil {
		*b = bookmark{properties: r.Forward, again: true}
	}
}

// addStart adds to a SUBSCRIBE's user properties those that tell the server where in the history
// to start.
func (s *Subscriber) addStart(all mqtt.UserProperties) mqtt.UserProperties {
	s.mu.Lock()
	defer s.mu.Unlock()
	b := s.next

	// Any messages so far matched filters that the session had earlier, so ignore their positions.
	if s.persistent && !s.granted {
		b = bookmark{from: s.feed.From}
	}
	f, _ := mqtt.ParseForward(b.properties) // cannot fail: the packet decoder has checked the properties
	at := TakePosition(&f)
	if !b.again {
		at.Number++
	}
	all = all.Add("foxmq-from", cmp.Or(b.from, at.String())).Add("foxmq-progress", "1")

	// With the time, the server can detect that the index means another message after a restore
	// from backup.
	if !at.Time.IsZero() {
		all = all.Add("foxmq-time", at.Time.Format(time.RFC3339Nano))
	}
	return all
}
