package event

import (
	"bytes"
	"errors"
	"testing"
)

// lattice returns layers of events of four members. Each event has the whole previous layer
// as parents.
func lattice(t testing.TB, layers int) (events []*Event) {
	for layer := range layers {
		for creator := range 4 {
			e := &Event{Creator: creator, Seq: uint64(layer + 1), BirthRound: 1, Signature: Signature{1}}
			for _, p := range events[max(0, layer-1)*4 : layer*4] {
				if p.Creator == creator {
					e.Parents = append([]Parent{p.AsParent()}, e.Parents...)
				} else {
					e.Parents = append(e.Parents, p.AsParent())
				}
			}
			if err := e.Seal(domain); err != nil {
				t.Fatal(err)
			}
			events = append(events, e)
		}
	}
	return events
}

func TestAReplyIsPacked(t *testing.T) {
	events := append(lattice(t, 50)[6:], sample(t)) // the first parents are not in the reply
	liar := events[len(events)-2]
	liar.Parents[1].Seq++
	if err := liar.Seal(domain); err != nil {
		t.Fatal(err)
	}
	plain := (&Message{Events: events}).Append(nil)
	reply := &Message{Events: events, Reply: true}

	packed := reply.Append(nil)
	if len(packed) > len(plain)*2/5 {
		t.Errorf("%d bytes are packed into %d", len(plain), len(packed))
	}
	if !bytes.Equal(bytes.Join(reply.Parts(nil, 1), nil), packed) {
		t.Error("the parts differ from the whole")
	}

	got, err := DecodeMessage(packed, domain)
	if err != nil || !got.Reply || !bytes.Equal((&Message{Events: got.Events}).Append(nil), plain) {
		t.Errorf("other events come out: %v", err)
	}
}

func TestAParentBeforeTheReplyIsMalformed(t *testing.T) {
	wire := (&Message{Events: lattice(t, 2)[4:], Reply: true}).Append(nil)
	const firstDistance = 8 // after the flags, three counts and four numbers of the event
	wire[firstDistance] = 1
	if _, err := DecodeMessage(wire, domain); !errors.Is(err, ErrMalformed) {
		t.Errorf("got %v", err)
	}
}
