package cli

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/lestrrat-go/strftime"

	"github.com/foxmq/foxmq/internal/client"
)

// Format is a parsed output format, as for the option -F of mosquitto_sub: %t stands for the topic,
// @H for the hour, \n for a newline. FoxMQ adds %i and %T, the message's position and time in the
// stream, and %u and %c, its sender's user and client id.
type Format []directive

// directive is a part of a format: literal text, or a field of the message.
type directive struct {
	text      string
	time      *strftime.Strftime // set for a time directive, such as @H
	verb      byte               // the letter after %, or 0
	left      bool               // align left (the flag "-")
	zero      bool               // pad with zeros (the flag "0")
	width     int
	precision int // -1 if there is none
}

// maxWidth limits the padding that a format can ask for.
const maxWidth = 10_000

var errIncomplete = errors.New("it ends within a directive")

// escapes maps the letter after a backslash to its character.
var escapes = map[byte]string{
	'\\': "\\",
	'0':  "\x00",
	'a':  "\a",
	'e':  "\x1b",
	'n':  "\n",
	'r':  "\r",
	't':  "\t",
	'v':  "\v",
}

// ParseFormat reads a format.
func ParseFormat(s string) (Format, error) {
	var f Format
	for len(s) > 0 {
		i := strings.IndexAny(s, `%@\`)
		if i < 0 {
			return append(f, directive{text: s}), nil
		}
		if i > 0 {
			f = append(f, directive{text: s[:i]})
		}
		d, rest, err := parseDirective(s[i], s[i+1:])
		if err != nil {
			return nil, err
		}
		f, s = append(f, d), rest
	}
	return f, nil
}

func parseDirective(mark byte, s string) (d directive, rest string, err error) {
	if mark == '%' {
		d, s = parseFlags(s)
	}
	if s == "" {
		return d, "", errIncomplete
	}
	letter, rest := s[0], s[1:]
	switch {
	case letter == mark:
		d.text = string(mark)
	case mark == '\\':
		d.text = escapes[letter]
	case mark == '@':
		d.time, err = strftime.New("%"+string(letter), strftime.WithUnixSeconds('s'), nanoseconds)
	case strings.IndexByte("ACDEFIJPRSTUXcijlmnpqrtux", letter) >= 0:
		d.verb = letter
	}
	if err != nil || d.text == "" && d.time == nil && d.verb == 0 {
		err = fmt.Errorf("unknown directive %c%c", mark, letter)
	}
	return d, rest, err
}

// nanoseconds adds @N, which strftime lacks.
var nanoseconds = strftime.WithSpecification('N', strftime.AppendFunc(func(b []byte, t time.Time) []byte {
	return fmt.Appendf(b, "%09d", t.Nanosecond())
}))

// parseFlags reads the optional parts between % and the letter, as in printf: "-", "0", a width,
// and "." with a precision.
func parseFlags(s string) (d directive, rest string) {
	s, d.left = strings.CutPrefix(s, "-")
	s, d.zero = strings.CutPrefix(s, "0")
	d.width, s = parseDigits(s)
	d.precision = -1
	if after, point := strings.CutPrefix(s, "."); point {
		d.precision, s = parseDigits(after)
	}
	return d, s
}

func parseDigits(s string) (n int, rest string) {
	for s != "" && s[0] >= '0' && s[0] <= '9' {
		n, s = min(10*n+int(s[0]-'0'), maxWidth), s[1:]
	}
	return n, s
}

// Append appends a message in the format.
func (f Format) Append(dst []byte, m *Message) []byte {
	for i := range f {
		switch d := &f[i]; {
		case d.verb != 0:
			dst = d.append(dst, m)
		case d.time != nil:
			dst = d.time.FormatBuffer(dst, m.Time)
		default:
			dst = append(dst, d.text...)
		}
	}
	return dst
}

// append appends the directive's field of the message, padded to its width.
func (d *directive) append(dst []byte, m *Message) []byte {
	value := m.value(d.verb)
	if d.precision >= 0 && strings.IndexByte("CIRt", d.verb) >= 0 {
		value = value[:min(d.precision, len(value))]
	}
	pad := []byte{' '}
	if d.zero && !d.left && strings.IndexByte("AEFSXlmx", d.verb) >= 0 {
		pad = []byte{'0'}
	}
	padding := bytes.Repeat(pad, max(0, d.width-len(value)))
	if d.left {
		return append(append(dst, value...), padding...)
	}
	return append(append(dst, padding...), value...)
}

// value returns the field of the message that a format letter stands for, or nil if the message
// lacks that field.
func (m *Message) value(verb byte) []byte {
	number := func(n int) []byte { return strconv.AppendInt(nil, int64(n), 10) }
	switch verb {
	case 'p':
		return m.escaped(m.Payload)
	case 't':
		return m.escaped([]byte(m.Topic))
	case 'x':
		return hex.AppendEncode(nil, m.Payload)
	case 'X':
		return bytes.ToUpper(hex.AppendEncode(nil, m.Payload))
	case 'l':
		return number(len(m.Payload))
	case 'm':
		return number(int(m.PacketID))
	case 'n':
		return number(m.Number)
	case 'q':
		return number(int(m.QoS))
	case 'r':
		return number(flag(m.Retain))
	case 'i', 'T':
		return m.position(verb)
	case 'u', 'c':
		return m.sender(verb)
	case 'I':
		return m.Time.AppendFormat(nil, "2006-01-02T15:04:05-0700")
	case 'U':
		return fmt.Appendf(nil, "%d.%09d", m.Time.Unix(), m.Time.Nanosecond())
	case 'j', 'J':
		return m.escaped(m.JSON(verb == 'J'))
	}
	return m.property(verb)
}

// position returns the message's stream position for %i, or its stream time for %T. The time has a
// fixed width, so that it sorts as text.
func (m *Message) position(verb byte) []byte {
	switch {
	case m.Index == 0:
		return []byte{'-'}
	case verb == 'T':
		return m.Time.UTC().AppendFormat(nil, "2006-01-02T15:04:05.000000000Z")
	}
	return []byte(client.Position{Index: m.Index, Number: uint32(m.Within)}.String())
}

// sender returns the publisher's user for %u, or its client id for %c. A name is quoted if it could
// be mistaken for other fields or lines.
func (m *Message) sender(verb byte) []byte {
	if m.Sender == nil {
		return []byte{'-'}
	}
	name := m.Sender.User
	if verb == 'c' {
		name = m.Sender.ClientID
	}
	if quoted := strconv.Quote(name); name == "-" || strings.Contains(name, " ") || len(quoted) != len(name)+2 {
		return []byte(quoted)
	}
	return []byte(cmp.Or(name, "-"))
}

// property returns the MQTT 5 property that a format letter stands for, or nil if the message
// lacks it.
func (m *Message) property(verb byte) []byte {
	p := m.properties()
	switch {
	case verb == 'C':
		return m.escaped([]byte(p.ContentType))
	case verb == 'R':
		return m.escaped([]byte(p.ResponseTopic))
	case verb == 'D':
		return m.escaped(p.CorrelationData)
	case verb == 'P':
		var all [][]byte
		for name, value := range p.UserProperties.All() {
			all = append(all, m.escaped([]byte(name+":"+value)))
		}
		return bytes.Join(all, []byte{' '})
	case verb == 'E' && m.HasExpiry:
		return strconv.AppendUint(nil, uint64(m.Expiry), 10)
	case verb == 'F' && p.Text:
		return []byte{'1'}
	case verb == 'S' && len(m.SubscriptionIDs) > 0:
		return strconv.AppendUint(nil, uint64(m.SubscriptionIDs[0]), 10)
	}
	return nil
}

func flag(b bool) int {
	if b {
		return 1
	}
	return 0
}
