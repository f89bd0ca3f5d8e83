package bridge

import (
	"slices"
	"testing"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/util/fair"
)

func TestABrokenConnectionTakesOnlyQoS0WithIt(t *testing.T) {
	o, c := ownerIn1970(t)
	o.plan.Traits.DropsQoS0 = true
	o.noteConnection()
	_, _ = c.Order(t.Context(), fair.Key{}, &command.Tick{})

	id := connector.RecordID{Index: c.machine.Index()}
	records := []*connector.Record{{ID: id}, {ID: id, Message: connector.Message{QoS: 1}}, {ID: id, Resent: true}}
	if _, sent := o.sendable(records); len(sent) != len(records) {
		t.Errorf("the first connection gets only the records %v", sent)
	}

	o.noteConnection()
	if _, sent := o.sendable(records); !slices.Equal(sent, []int{1, 2}) {
		t.Errorf("the next connection gets the records %v", sent)
	}
}

func TestOnlyThePresentValuesOfAnOutageCross(t *testing.T) {
	o, c := ownerIn1970(t)
	o.plan.Traits.DropsQoS0 = true

	// The records lack the flag Retain, as under a rule with retain = false.
	var records []*connector.Record
	for _, m := range []connector.Message{
		{Topic: "a", Payload: []byte("replaced")},
		{Topic: "a", Payload: []byte("replaced, but at QoS 1"), QoS: 1},
		{Topic: "a"},
		{Topic: "a", Payload: []byte("present")},
		{Topic: "b", Payload: []byte("deleted")},
		{Topic: "b"},
		{Topic: "b/c", Payload: []byte("present")},
	} {
		stored := command.Message(m)
		stored.Retain = true
		_, _ = c.Order(t.Context(), fair.Key{}, &command.Import{Name: "b", Term: o.term, Message: stored})

		id := connector.RecordID{Index: c.machine.Index()}
		records = append(records, &connector.Record{ID: id, Message: m, WasRetained: true})
	}

	o.noteConnection()
	if _, sent := o.sendable(records); !slices.Equal(sent, []int{1, 3, 5, 6}) {
		t.Errorf("the records %v are sent", sent)
	}
	o.plan.Traits.Clean = true
	if _, sent := o.sendable(records); !slices.Equal(sent, []int{3, 5, 6}) {
		t.Errorf("a clean bridge sends the records %v", sent)
	}
}

func TestAPerishableRecordIsNoProbe(t *testing.T) {
	o, _ := ownerIn1970(t)
	o.plan.Traits.DropsQoS0 = true
	for qos, kept := range []bool{false, true} {
		o.health.last = &connector.Record{Message: connector.Message{QoS: byte(qos)}}
		if err := o.sendProbe(t.Context(), nil); err != nil || (o.health.last != nil) != kept {
			t.Errorf("at QoS %d, the probe is %v: %v", qos, o.health.last, err)
		}
	}
}
