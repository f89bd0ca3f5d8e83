package bridge

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/replica/bridges"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/util/pace"
)

var (
	errLater  = errors.New("later")
	testRetry = pace.Backoff{Min: time.Second, Max: 4 * time.Second, Jitter: retryJitter}
)

func record(index uint64, key string) *connector.Record {
	return &connector.Record{ID: connector.RecordID{Index: index}, Key: key}
}

// The model is the list of records that are neither sent nor skipped.
func TestWindowKeepsOrderAndPosition(t *testing.T) {
	for seed := range uint64(300) {
		random, now, next := rand.New(rand.NewPCG(seed, 0)), time.Unix(1, 0), uint64(1)
		w := newWindow(next, testRetry, seed%3 == 0)
		var open []*connector.Record
		for step := 0; step < 100 || len(open) > 0; step++ {
			for ; step < 100 && random.IntN(4) > 0; next++ {
				open = append(open, record(next, strconv.Itoa(random.IntN(4))))
				w.add(0, open[len(open)-1:], next+1)
			}
			now = now.Add(time.Second / 2)
			var outcomes []error
			held := map[string]error{}
			for _, r := range w.take(now, 1+random.IntN(8)) {
				outcome := held[w.key(r)]
				if outcome == nil {
					first := slices.IndexFunc(open, func(o *connector.Record) bool { return w.key(o) == w.key(r) })
					if first < 0 || open[first] != r {
						t.Fatalf("seed %d: index %d is not the next of its key", seed, r.ID.Index)
					}
					if outcome = []error{errLater, connector.ErrUnsent, 7: nil}[random.IntN(8)]; outcome == nil {
						open = slices.Delete(open, first, first+1)
					} else {
						held[w.key(r)] = connector.ErrUnsent
					}
				}
				outcomes = append(outcomes, outcome)
			}
			if to := random.Uint64N(next); random.IntN(5) == 0 && step < 100 {
				w.skip(connector.RecordID{Index: to})
				open = slices.DeleteFunc(open, func(r *connector.Record) bool { return r.ID.Index < to })
			}
			w.complete(now, outcomes)
			place, _ := w.progress()
			lag, _ := w.lag()
			if lag != len(open) || place != append(open, record(next, ""))[0].ID.Index || step > 5000 {
				t.Fatalf("seed %d, step %d: place %d and lag %d with %d open", seed, step, place, lag, len(open))
			}
		}
		if w.take(now, 1); w.bytes != 0 || len(w.lanes) != 0 {
			t.Fatalf("seed %d: %d bytes and %d lanes are left", seed, w.bytes, len(w.lanes))
		}
	}
}

func TestFailingKeyBacksOff(t *testing.T) {
	w, now := newWindow(1, testRetry, false), time.Unix(1, 0)
	w.add(0, []*connector.Record{record(1, "a")}, 2)
	for _, delay := range []time.Duration{time.Second, 2 * time.Second, 4 * time.Second, 4 * time.Second} {
		if len(w.take(now, 9)) != 1 {
			t.Fatalf("no attempt before the delay of %v", delay)
		}
		if w.complete(now, []error{errLater}); len(w.take(now.Add(delay*3/4), 9)) != 0 {
			t.Fatalf("an attempt well within the delay of %v", delay)
		}
		now = now.Add(delay)
	}
}

func TestLagCountsEachRecordOnce(t *testing.T) {
	w := newWindow(1, testRetry, false)
	expect := func(want int) {
		t.Helper()
		if got, _ := w.lag(); got != want {
			t.Errorf("lag %d, want %d", got, want)
		}
	}
	w.add(0, []*connector.Record{record(1, "")}, 2)
	w.countBeyond([]uint64{1, 2, 2, 3, 5000, 9000}, 9001)
	expect(6)
	w.add(0, []*connector.Record{record(2, ""), record(2, "")}, 3)
	expect(6)
	w.skip(connector.RecordID{Index: 5000})
	expect(2)
	w.add(0, []*connector.Record{record(5000, ""), record(9000, ""), record(9001, "")}, 9002)
	expect(3)
}

func TestLeaseEndsWithItsTimeOrItsTerm(t *testing.T) {
	spec := command.BridgeSpec{
		Name: "b", Config: `bridge = [{ name = "b", in = [{ from = "a" }], redis.server = "localhost" }]`,
	}
	b := &Bridges{cfg: Config{NodeTimeout: time.Hour, Log: zap.NewNop()}}
	for _, c := range []struct {
		term uint64
		age  time.Duration
		want bool
	}{{7, 20 * time.Minute, true}, {7, 30 * time.Minute, false}, {8, 0, false}} {
		claimed := &bridges.Bridge{BridgeSpec: spec, Term: 7}
		b.view.Store(&bridges.View{All: []bridges.Bridge{{BridgeSpec: spec, Term: c.term}}})
		if b.newRunner(claimed).newOwner(claimed, time.Now().Add(-c.age)).leased() != c.want {
			t.Errorf("%+v", c)
		}
	}
}

// Neither the bridge's position nor the remote system's moves past a gap before its loss
// is recorded.
func TestPositionStopsAtEachGap(t *testing.T) {
	w := newWindow(1, testRetry, false)
	w.passGap(1, 1) // some member has the index
	w.add(0, []*connector.Record{record(1, "a")}, 2)
	w.passGap(2, 5)
	w.add(0, []*connector.Record{record(5, "b")}, 6)
	w.passGap(6, 8)
	w.add(0, []*connector.Record{record(8, "b")}, 9)
	w.passGap(3, 20) // reading is no longer there
	w.complete(time.Now(), make([]error, len(w.take(time.Now(), 3))))
	for _, want := range []struct{ skip, position, gapLast, commit uint64 }{
		{1, 2, 0, 0},
		{2, 2, 4, 0},
		{5, 6, 0, 0},
		{6, 6, 7, 0},
		{8, 9, 0, 8},
	} {
		w.skip(connector.RecordID{Index: want.skip})
		position, _ := w.progress()
		gap, commit := w.firstGap(want.skip), w.commitPosition([]connector.Record{*record(8, "b")})
		if position != want.position || gap.Last != want.gapLast || commit.Index != want.commit {
			t.Errorf("position %d, gap %v, commit %d; want %+v", position, gap, commit.Index, want)
		}
	}
}

func TestAKeysBacklogLeavesRoomForOtherKeys(t *testing.T) {
	w := newWindow(1, testRetry, false)
	w.perKey = 1
	for index := uint64(1); index <= 100; index++ {
		r := record(index, "report")
		r.QoS = 1
		w.add(0, []*connector.Record{r}, index+1)
	}

	for round := uint64(1); round <= 100; round++ {
		pose := 100 + 2*round
		w.add(0, []*connector.Record{record(pose, "pose"), record(pose+1, "pose")}, pose+2)
		batch := w.take(time.Now(), 10)
		if len(batch) != 3 || batch[0].ID.Index != round || batch[2].ID.Index != pose+1 {
			t.Fatalf("round %d has %d records, from index %d", round, len(batch), batch[0].ID.Index)
		}
		w.complete(time.Now(), make([]error, len(batch)))
	}
}

func TestKeysThatTakeTurnsKeepTheirOrder(t *testing.T) {
	w := newWindow(1, testRetry, false)
	w.perKey = 1
	for index := uint64(1); index <= 100; index++ {
		r := record(index, string("abcd"[index%4]))
		r.QoS = 1
		w.add(0, []*connector.Record{r}, index+1)
	}

	next := uint64(1)
	for range 25 {
		batch := w.take(time.Now(), 10)
		for _, r := range batch {
			if r.ID.Index != next {
				t.Fatalf("got index %d, want %d", r.ID.Index, next)
			}
			next++
		}
		w.complete(time.Now(), make([]error, len(batch)))
	}
}
