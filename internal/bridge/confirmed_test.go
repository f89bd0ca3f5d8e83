package bridge

import (
	"context"
	"encoding/json"
	"reflect"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/replica/bridges"
	"github.com/foxmq/foxmq/internal/replica/command"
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

// trimmedRemote has deleted some records, and still has one.
type trimmedRemote struct {
	connector.Conn
	newest connector.RecordID
}

func (r trimmedRemote) Newest(context.Context, string, func(connector.RecordID) bool) (connector.RecordID, error) {
	return r.newest, connector.ErrUndecided
}

func TestKafkasRetentionIsNoProblemOfAnIdleBridge(t *testing.T) {
	const config = `bridge = [{ name = "b", out = [{ filter = "a", to = "a" }], kafka.brokers = ["localhost"] }]`
	spec := command.BridgeSpec{Name: "b", Sends: true, Filters: []string{"a"}, Config: config}
	for _, c := range []struct {
		idle    time.Duration
		newest  uint64
		problem bool
	}{{time.Minute, 3, true}, {time.Minute, 7, false}, {7 * 24 * time.Hour, 3, false}} {
		b := &Bridges{cfg: Config{Log: zap.NewNop()}}
		state := &bridges.Bridge{BridgeSpec: spec}
		o := b.newRunner(state).newOwner(state, time.Now())
		o.committed = targetPositions{}
		last := &connector.Record{ID: connector.RecordID{Index: 7}, Target: "a", Time: time.Unix(0, 0)}
		o.confirmations.value.add(last, last.ID, o.rules)
		o.confirmations.value.Time -= int64(c.idle.Seconds())

		remote := trimmedRemote{newest: connector.RecordID{Index: c.newest}}
		err := o.inspect(t.Context(), remote, &rewind{end: 9, inspected: map[string]bool{}}, "a")
		if err != nil || !o.committed.has(last) {
			t.Errorf("%+v: the last record would be sent again (%v)", c, err)
		}
		if problem := o.partial.summary(""); (problem != "") != c.problem {
			t.Errorf("%+v: the problem is %q", c, problem)
		}
	}
}

func TestConfirmationIsNoOlderThanItsRecord(t *testing.T) {
	ordered := time.Now().Add(48 * time.Hour) // as a node sees it whose clock is behind

	var c confirmed
	c.add(&connector.Record{ID: connector.RecordID{Index: 7}, Time: ordered}, connector.RecordID{}, "")
	if c.Time != ordered.Unix() {
		t.Errorf("confirmed at %v, ordered at %v", time.Unix(c.Time, 0), ordered)
	}
}
