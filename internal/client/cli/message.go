package cli

import (
	"fmt"
	"strconv"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/foxmq/foxmq/internal/mqtt"
)

// Message is a message to be printed.
type Message struct {
	*mqtt.Publish
	Time   time.Time // when it was ordered if Index is set, otherwise when it arrived
	Index  uint64    // its index in the stream; 0 if unknown
	Within uint64    // its number within the index
	Number int       // counts the printed messages, from 1
	Safe   bool      // escape characters that could control a terminal
}

// NewMessage wraps a message that has just arrived. If positions is set, it reads the position from the user properties.
func NewMessage(p *mqtt.Publish, places bool) *Message {
	m := &Message{Publish: p, Time: time.Now()}
	if !places {
		return m
	}
	for name, value := range m.properties().UserProperties.All() {
		switch name {
		case "foxmq-index":
			m.Index, _ = strconv.ParseUint(value, 10, 64)
		case "foxmq-number":
			m.Within, _ = strconv.ParseUint(value, 10, 32)
		case "foxmq-time":
			if at, err := time.Parse(time.RFC3339Nano, value); err == nil {
				m.Time = at.Local()
			}
		}
	}
	return m
}

func (m *Message) properties() mqtt.Forwarded {
	p, _ := mqtt.ParseForward(m.Forward) // the client has checked them
	return p
}

// shown returns a text of the message for printing, escaped if Safe is set.
func (m *Message) shown(text []byte) []byte {
	if !m.Safe {
		return text
	}
	shown := make([]byte, 0, len(text))
	for len(text) > 0 {
		r, size := utf8.DecodeRune(text)
		switch {
		case r == utf8.RuneError && size == 1:
			shown = fmt.Appendf(shown, `\x%02x`, text[0])
		case unicode.IsGraphic(r) || r == '\n' || r == '\t':
			shown = append(shown, text[:size]...)
		default:
			shown = fmt.Appendf(shown, `\u%04x`, r)
		}
		text = text[size:]
	}
	return shown
}
