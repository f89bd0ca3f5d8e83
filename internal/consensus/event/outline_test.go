package event

import (
	"errors"
	"reflect"
	"slices"
	"testing"
)

func TestAnOutlineIsFilledInOnlyWithWhatWasSigned(t *testing.T) {
	e := sample(t)
	e.Signature = Signature{1, 2, 3}
	wire := (&Message{Events: []*Event{e}, Outlines: true}).Append(nil)
	m, err := DecodeMessage(wire, domain)
	if err != nil || !m.Outlines || len(m.Events) != 1 {
		t.Fatalf("got %+v, %v", m, err)
	}
	if saved := len((&Message{Events: []*Event{e}}).Append(nil)) - len(wire); saved < len(e.Parents)*len(ID{}) {
		t.Errorf("the outline saves only %d bytes", saved)
	}
	outline := m.Events[0]
	if got := outline.FillIn(e.Parents, domain); !reflect.DeepEqual(got, e) {
		t.Errorf("got  %+v\nwant %+v", got, e)
	}

	branch, later := slices.Clone(e.Parents), *outline
	branch[1].ID[31]++
	later.Time++
	for name, got := range map[string]*Event{
		"its own parents, which have no IDs": outline.FillIn(outline.Parents, domain),
		"a parent on another branch":         outline.FillIn(branch, domain),
		"another domain":                     outline.FillIn(e.Parents, Domain{9}),
		"another time":                       later.FillIn(e.Parents, domain),
	} {
		if got != nil {
			t.Errorf("it is filled in with %s", name)
		}
	}
	for size := range len(wire) {
		if _, err := DecodeMessage(wire[:size], domain); !errors.Is(err, ErrMalformed) {
			t.Errorf("cut to %d bytes: %v", size, err)
		}
	}
}

func TestOutlinesAreBounded(t *testing.T) {
	two := Message{Events: []*Event{sample(t), sample(t)}, Outlines: true}
	if _, err := DecodeMessage(two.Append(nil), domain); !errors.Is(err, ErrMalformed) {
		t.Errorf("two in a message: %v", err)
	}
	for size, malformed := range map[int]bool{MaxOutlinePayload: false, MaxOutlinePayload + 1: true} {
		m := Message{Events: []*Event{{Seq: 1, BirthRound: 1, Payload: make([]byte, size)}}, Outlines: true}
		if _, err := DecodeMessage(m.Append(nil), domain); errors.Is(err, ErrMalformed) != malformed {
			t.Errorf("a payload of %d bytes: %v", size, err)
		}
	}
}
