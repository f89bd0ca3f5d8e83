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
	Time   time.Time // when it came, or was ordered if Index says so
	Index  uint64    // its place in the order; 0: not known
	Within uint64    // its number within the index
	Number int       // among the printed ones, from 1 on
	Safe   bool      // show what could upset a terminal in another way
}

// NewMessage returns a message that has just come. With places, it has the place that the server has told.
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

// shown returns a text of the message as it may be printed.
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
