package client

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"

	"github.com/foxmq/foxmq/internal/mqtt"
)

// ErrNoHistory means that the server has ignored Feed.From.
var ErrNoHistory = errors.New("the server cannot read messages back; that takes MQTT 5 and a FoxMQ node with --keep-stream")

// String returns the index, followed by a dot and the number unless that is 0.
func (p Place) String() string {
	if p.Number == 0 {
		return strconv.FormatUint(p.Index, 10)
	}
	return fmt.Sprintf("%d.%d", p.Index, p.Number)
}

// refusal returns the error for a reason code. The text is kept where the code says too little.
func refusal(packet mqtt.Type, code mqtt.ReasonCode, text string, properties mqtt.UserProperties) *RefusedError {
	e := &RefusedError{Packet: packet, Code: code}
	if code == mqtt.ImplementationSpecificError || code == mqtt.UnspecifiedError || code == mqtt.TopicFilterInvalid {
		e.Reason = text
		e.First, _ = strconv.ParseUint(property(properties, "foxmq-first"), 10, 64) // 0 if it is none
	}
	return e
}

// property returns the value of a user property, or "".
func property(all mqtt.UserProperties, name string) string {
	for other, value := range all.All() {
		if other == name {
			return value
		}
	}
	return ""
}

// passed notes a message that was handed over; mu is held.
func (s *Subscriber) passed(r *Received) {
	if s.feed.From != "" && bytes.Contains(r.Forward, []byte("foxmq-index")) {
		s.last = append(s.last[:0], r.Forward...)
	}
}

// from returns where a new session begins: behind the last message that was handed over.
func (s *Subscriber) from() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	f, _ := mqtt.ParseForward(s.last) // the client has checked them
	at := TakePlace(&f)
	if at.Index == 0 {
		return s.feed.From
	}
	at.Number++
	return at.String()
}
