package event

import (
	"bytes"
	"testing"
)

func TestPartsAreTheEncoding(t *testing.T) {
	large, small := sample(t), sample(t)
	large.Payload = bytes.Repeat([]byte("large"), 1000)
	m := &Message{Want: []ID{{1}}, Events: []*Event{small, large, large, small}, Votes: []Vote{{Round: 32}}}
	parts := m.Parts([]byte("head"), len(large.Payload))
	if !bytes.Equal(bytes.Join(parts, nil), m.Append([]byte("head"))) {
		t.Error("the parts differ from the encoding")
	}
	if len(parts) != 5 || &parts[1][0] != &large.Payload[0] {
		t.Errorf("%d parts, or a large payload was copied", len(parts))
	}
}
