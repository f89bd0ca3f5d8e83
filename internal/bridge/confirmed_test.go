package bridge

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/replica/bridges"
	"github.com/foxmq/foxmq/internal/util/pace"
)

func TestTheNoteKeepsBothParts(t *testing.T) {
	c := confirmed{Store: "s", Last: connector.RecordID{Index: 7}, Target: []byte("a}b")}
	for _, text := range []string{"", "{}", `{"orders":{"id":"1"}}`, "}, not JSON"} {
		if got, rest := splitNote(joinNote(c, text)); !reflect.DeepEqual(got, c) || rest != text {
			t.Errorf("%q has become %q, with %+v", text, rest, got)
		}
	}

	// So release 0.6.0 reads the note of a bridge to Kafka.
	var topics map[string]struct{ ID, Label string }
	err := json.Unmarshal([]byte(joinNote(c, `{"orders":{"id":"1"}}`)), &topics)
	if err != nil || topics["orders"].ID != "1" {
		t.Errorf("the topics are %v: %v", topics, err)
	}
}

func TestOnlyASkipEndsARewindEarly(t *testing.T) {
	w := newWindow(100, pace.Backoff{}, true)
	w.rewind(connector.RecordID{Index: 10}, history.Range{First: 11, Last: 90}, &bridges.Bridge{Position: 100})

	w.add(100, []*connector.Record{{ID: connector.RecordID{Index: 100}}}, 101) // read before the rewind
	if lost := w.follow(&bridges.Bridge{Position: 100}); lost.Last != 0 || w.rewoundTo() != 10 || w.count != 0 {
		t.Fatalf("the rewind is at %d with %d records, and has lost %v", w.rewoundTo(), w.count, lost)
	}

	lost, _ := w.passLost(10, &history.GapError{From: 10, Next: 50})
	if lost != (history.Range{First: 11, Last: 49}) || w.rewoundTo() != 50 {
		t.Errorf("after a gap the rewind is at %d, and has lost %v", w.rewoundTo(), lost)
	}

	lost = w.follow(&bridges.Bridge{Position: 120, Lost: 20})
	if lost != (history.Range{First: 50, Last: 90}) || w.rewoundTo() != 0 {
		t.Errorf("after a skip the rewind is at %d, and has lost %v", w.rewoundTo(), lost)
	}
}
