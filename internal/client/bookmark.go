package client

import (
	"bytes"
	"cmp"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
)

// progressTopic is the topic on which the server tells a reader of the history how far it has read. Clients cannot publish to it.
const progressTopic = "$SYS/progress"

// bookmark is where a Subscriber with Feed.From resumes in a new session.
type bookmark struct {
	from string // the value for foxmq-from; if empty, the position in properties is used
	// The properties of the message that the bookmark refers to. They are decoded only when needed.
	properties []byte
	again      bool // resume with that message itself, not after it
}

// hasPlace reports whether a message tells how far the subscriber has read. Direct messages do not, since they overtake the
// history.
func hasPlace(p *mqtt.Publish) bool {
	return bytes.Contains(p.Forward, []byte("foxmq-index")) && !strings.HasPrefix(p.Topic, "$to/")
}

// setProgress moves the bookmark to the position in a progress message.
func (b *bookmark) setProgress(p *mqtt.Publish) {
	*b = bookmark{from: string(p.Payload), properties: p.Forward}
}

// setAfter moves the bookmark to just after a message.
func (b *bookmark) setAfter(p *mqtt.Publish) {
	if hasPlace(p) {
		*b = bookmark{properties: append(b.properties[:0], p.Forward...)}
	}
}

// setBefore moves the bookmark back to the first of the messages.
func (b *bookmark) setBefore(messages []*Received) {
	for _, r := range messages {
		if hasPlace(&r.Publish) {
			*b = bookmark{properties: r.Forward, again: true}
			return
		}
	}
}

// addStart adds the user properties that say where a SUBSCRIBE begins.
func (s *Subscriber) addStart(all mqtt.UserProperties) mqtt.UserProperties {
	s.mu.Lock()
	defer s.mu.Unlock()
	b := s.next
	if s.lasting && !s.granted { // messages so far belong to the session's earlier filters, so ignore their position
		b = bookmark{from: s.feed.From}
	}
	f, _ := mqtt.ParseForward(b.properties) // the client has checked them
	at := TakePlace(&f)
	if !b.again {
		at.Number++
	}
	all = all.Add("foxmq-from", cmp.Or(b.from, at.String())).Add("foxmq-progress", "1")
	if !at.Time.IsZero() { // lets the server notice that indexes were reused after a restore
		all = all.Add("foxmq-time", at.Time.Format(time.RFC3339Nano))
	}
	return all
}
