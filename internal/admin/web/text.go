package web

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/foxmq/foxmq/internal/admin/inspect"
)

// How many characters are shown of a text that comes from a client.
const (
	shortText = 120
	longText  = 16 << 10
)

// legible truncates a text to most characters. It writes invisible characters, and those that change the direction of writing, as code
// points, so that one name cannot pass for another. Characters in keep stay as they are.
func legible(text string, most int, keep string) string {
	var b strings.Builder
	for _, r := range text {
		switch most--; {
		case most < 0:
			return b.String() + "…"
		case unicode.IsGraphic(r) || strings.ContainsRune(keep, r):
			b.WriteRune(r)
		default:
			fmt.Fprintf(&b, "‹%U›", r)
		}
	}
	return b.String()
}

func short(text string) string { return legible(text, shortText, "") }

func long(text string) string { return legible(text, longText, "") }

// sentence turns an error message or a problem's text into a sentence, with a capital letter and a full stop.
func sentence(message string) string {
	_, n := utf8.DecodeRuneInString(message)
	return legible(strings.ToUpper(message[:n])+message[n:], 5*shortText, "") + "."
}

// digest returns a short hash of a text.
func digest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:8])
}

// payload returns a message's payload as text if it is printable, and otherwise formatted by inHex.
func payload(m *inspect.Message, inHex func([]byte) string) string {
	const blanks = "\t\r\n"
	raw := []byte(m.Payload)
	if m.Encoding == "base64" {
		raw, _ = base64.StdEncoding.DecodeString(m.Payload) // if a faulty peer sends bad base64, show the valid part
	}
	var shown string
	if utf8.Valid(raw) && !bytes.ContainsFunc(raw, func(r rune) bool { return r < ' ' && !strings.ContainsRune(blanks, r) }) {
		shown = legible(string(raw), longText, blanks)
	} else {
		shown = inHex(raw[:min(len(raw), longText)])
	}
	if len(raw) < m.Size {
		shown += "…"
	}
	return shown
}

func preview(m *inspect.Message) string {
	return payload(m, func(raw []byte) string { return fmt.Sprintf("% x", raw) })
}

func dump(m *inspect.Message) string { return payload(m, hex.Dump) }
