package cli

import (
	"cmp"
	"fmt"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/pflag"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
)

// Printer formats messages for printing. Most of its fields are set by flags.
type Printer struct {
	Order  bool // print each message's position in front of the message
	Sender bool // print the publisher's user and client id in front of the message

	safe    bool // the output is a terminal, so control characters are escaped
	format  string
	verbose bool
	json    bool
	noEnd   bool
	parsed  Format
	number  int
}

// Bind adds the output flags to a flag set.
func (p *Printer) Bind(flags *pflag.FlagSet) {
	flags.BoolVarP(&p.verbose, "verbose", "v", false, "print the topic before the payload")
	flags.StringVarP(&p.format, "format", "F", "", "output `format` as in mosquitto_sub, such as '%I %t %p'")
	flags.BoolVar(&p.json, "json", false, "print each message as a JSON object in one line")
	flags.BoolVarP(&p.noEnd, "no-newline", "N", false, "print no newline after a message")
}

// Ready prepares the Printer by parsing the format. Call it after the flags are parsed, with
// whether the output is a terminal.
func (p *Printer) Ready(terminal bool) (err error) {
	p.safe = terminal
	format := "%p"
	if p.verbose {
		format = "%t " + format
	}
	if p.Sender {
		format = "%u %c " + format
	}
	if p.Order {
		format = "%i %T " + format
	}
	if p.json {
		format = "%j"
	}
	p.parsed, err = ParseFormat(cmp.Or(p.format, format))
	if err != nil {
		return fmt.Errorf("--format %q: %w", p.format, err)
	}
	return nil
}

// Append appends the formatted message to dst.
func (p *Printer) Append(dst []byte, m *Message) []byte {
	p.number++
	m.Number, m.Safe = p.number, p.safe

	// Treat an empty payload as mosquitto_sub does.
	if len(m.Payload) == 0 && p.format == "" && !p.json && !p.Order && !p.Sender {
		if !p.verbose || p.noEnd {
			return dst
		}
		m.Payload = []byte("(null)")
	}
	dst = p.parsed.Append(dst, m)
	if p.noEnd {
		return dst
	}
	return append(dst, '\n')
}

// Message is a message to be printed.
type Message struct {
	*client.Received
	Time   time.Time // when the message was ordered if Index is set, otherwise when it arrived
	Index  uint64    // its index in the stream; 0 if unknown
	Within uint64    // tells apart messages with the same Index
	Number int       // counts the printed messages, from 1
	Safe   bool      // escape characters that could control a terminal
}

// NewMessage wraps a message that has just arrived. If "positions" is true, it reads the stream
// position from the user properties.
func NewMessage(r *client.Received, positions bool) *Message {
	m := &Message{Received: r, Time: time.Now()}
	if !positions {
		return m
	}
	at := client.TakePosition(new(m.properties()))
	m.Index, m.Within = at.Index, uint64(at.Number)
	if !at.Time.IsZero() {
		m.Time = at.Time.Local()
	}
	return m
}

func (m *Message) properties() mqtt.Forwarded {
	p, _ := mqtt.ParseForward(m.Forward) // cannot fail: the packet decoder has checked the properties
	return p
}

// escaped returns a field of the message for printing. If Safe is set, it escapes control
// characters and invalid UTF-8.
func (m *Message) escaped(text []byte) []byte {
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
