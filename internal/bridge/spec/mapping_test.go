package spec

import (
	"strings"
	"testing"
)

func TestRulesCapQoSAndClearRetain(t *testing.T) {
	plans, err := parse(named + "out = [{ filter = 'a', max-qos = 1, retain = false }, { filter = 'b' }]")
	if err != nil {
		t.Fatal(err)
	}
	capped, free := plans[0].Match("a"), plans[0].Match("b")
	got := [...]byte{capped.QoSOf(0), capped.QoSOf(1), capped.QoSOf(2), free.QoSOf(2)}
	if got != [...]byte{0, 1, 1, 2} {
		t.Errorf("QoS %v", got)
	}
	if capped.RetainOf(true) || !free.RetainOf(true) || free.RetainOf(false) {
		t.Error("a retain flag is wrong")
	}
	for keys, want := range map[string]string{
		"max-qos = 3":          "max-qos: want",
		"max-qos = 1, qos = 1": "the rule also has qos",
		"retain = true":        "retain: want false",
	} {
		_, err := parse(named + "in = [{ from = 'a', " + keys + " }]")
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", keys, err, want)
		}
	}
}
