package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/mqtt"
)

// The formats are compared with those of mosquitto_sub in test/interop; here is what differs, or
// cannot be compared.

func message(payload string) *Message {
	return &Message{
		Received: &client.Received{Publish: mqtt.Publish{Topic: "a/b", Payload: []byte(payload)}}, Index: 42,
		Time: time.Date(2026, 1, 2, 3, 4, 5, 6000, time.FixedZone("", 3600)),
	}
}

func TestFormat(t *testing.T) {
	for format, want := range map[string]string{
		"%i %T":              "42 2026-01-02T02:04:05.000006000Z",
		"%I %U":              "2026-01-02T03:04:05+0100 1767319445.000006000",
		"@Y-@m-@d @H@@@N @s": "2026-01-02 03@000006000 1767319445",
		"%5t|%-5t|%.2t|%03l": "  a/b|a/b  |a/|003",
		`%%\t\\`:             "%\t\\",
		"%x %X":              "7ac3a4 7AC3A4",
	} {
		f, err := ParseFormat(format)
		if err != nil {
			t.Errorf("%s: %v", format, err)
		} else if got := string(f.Append(nil, message("zä"))); got != want {
			t.Errorf("%s: %q, want %q", format, got, want)
		}
	}
	for _, format := range []string{"%", "%5", "%y", `\q`, `a\`, "@", "@!"} {
		if f, err := ParseFormat(format); err == nil {
			t.Errorf("%s is taken for %+v", format, f)
		}
	}
}

func TestOutputIsSafeForATerminal(t *testing.T) {
	f, err := ParseFormat(`%p\e[0m`)
	if err != nil {
		t.Fatal(err)
	}
	m := message("ä\t\x1b]0;title\a\xff\u009b\u202e")
	m.Safe = true
	if got, want := string(f.Append(nil, m)), `ä`+"\t"+`\u001b]0;title\u0007\xff\u009b\u202e`+"\x1b[0m"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestJSON(t *testing.T) {
	for payload, want := range map[string]string{
		`{"a": 1}`: `"payload":{"a":1}`,
		"<text>":   `"payload":"<text>"`,
		"\xff\x00": `"payload_base64":"/wA="`,
	} {
		got := string(message(payload).JSON(true))
		if !strings.HasSuffix(got, want+"}") || !strings.Contains(got, `"index":42,`) {
			t.Errorf("%q: %s", payload, got)
		}
	}
}

func FuzzFormat(f *testing.F) {
	f.Add("%-010.3t @H \\n", "payload")
	f.Fuzz(func(_ *testing.T, format, payload string) {
		if f, err := ParseFormat(format); err == nil {
			f.Append(nil, message(payload))
		}
	})
}
