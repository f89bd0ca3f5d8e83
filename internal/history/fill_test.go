package history

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/gossip/rpc"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/leaf"
	"github.com/foxmq/foxmq/internal/util/merkle"
)

func (s *stream) do(f func(*replica.Machine)) error {
	s.applying.Lock()
	defer s.applying.Unlock()

	f(s.m)
	return nil
}

// fillFrom runs a store, whose other members are these, until the test ends.
func (s *stream) fillFrom(store *Store, others ...*Store) { s.fillWithLeavers(store, others, nil) }

// fillWithLeavers is fillFrom, where the first stores of others are those of removed members. They
// answer while they are marked as up.
func (s *stream) fillWithLeavers(store *Store, others []*Store, up []atomic.Bool) {
	var members []*rpc.Members
	var numbers []int
	var own *Filler
	for i, each := range append(others, store) {
		self := i
		if s.follows && each == store {
			self = 65_535
		} else {
			numbers = append(numbers, i)
		}
		members = append(members, rpc.New(rpc.Config{
			Self: self, Numbers: func() []int { return numbers[len(up):] },
			Request: func(ctx context.Context, peer int, request []byte) (io.ReadCloser, error) {
				if peer < len(up) && !up[peer].Load() {
					return nil, errors.New("not connected")
				}
				var answer bytes.Buffer
				return io.NopCloser(&answer), members[peer].Serve(ctx, self, request, &answer)
			},
		}))
		leavers := func() []int {
			if s.beforeRemoval.Load() {
				return nil
			}
			return numbers[:len(up)]
		}
		own = NewFiller(each, members[i], leavers, s.do)
	}
	var running sync.WaitGroup
	running.Go(func() { own.Run(s.t.Context()) })
	running.Go(func() { store.Run(s.t.Context()) })
	s.t.Cleanup(running.Wait)
}

func TestGapsAndDamageAreFilled(t *testing.T) {
	s := newStream(t, small, Config{Size: 1 << 30}, small)
	s.until(1400)
	away := s.stores[2]
	away.flush(true)
	s.stores = s.stores[:2]
	must(t, os.Remove(filepath.Join(away.cfg.Dir, away.segments[0].file)))
	must(t, os.Truncate(filepath.Join(away.cfg.Dir, away.segments[2].file), 1000))
	s.until(3000)
	s.apply(Erasure(MessageID{Index: 2000}))
	s.stores[0].flush(true)
	liar := newStream(t, small)
	liar.text = "forged"
	liar.until(3100)
	back := s.open(away.cfg)
	s.fillFrom(back, s.stores[0], s.stores[1], liar.stores[0])
	s.until(3500)
	if erased := s.expect(back, 1); erased != 1 || !back.Has(1) {
		t.Errorf("%d erased, ranges %v", erased, back.Ranges())
	}
}

func TestFollowerFetchesWithoutErasedPayloads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStream(t, small)
		s.follows = true
		s.until(1000)
		s.apply(Erasure(MessageID{Index: 500}))

		store := s.open(small)
		s.fillFrom(store, s.stores[0])
		if erased := s.expect(store, 1); erased != 1 {
			t.Errorf("%d erased, ranges %v", erased, store.Ranges())
		}
	})
}

func TestRemovedMemberHandsOverWhatNoMemberHas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStream(t, small)
		s.until(1000)
		store, up := s.open(small), make([]atomic.Bool, 1)
		s.fillWithLeavers(store, s.stores[:1], up)
		if first := gapAt(t, store, 500); first != 1001 || store.Fetching(1) {
			t.Fatalf("without the removed member, the first index is %d", first)
		}
		if up[0].Store(true); store.TakeOver(0) {
			t.Fatal("the removed member may stop before it was asked")
		}
		time.Sleep(2 * tick)
		if !store.TakeOver(0) || s.expect(store, plain+1) > 0 {
			t.Errorf("ranges %v", store.Ranges())
		}
		if store.Has(plain) {
			t.Error("a removed member has vouched for entries without a tree")
		}
	})
}

func TestBacklogWaitsForARemovedMemberThatIsDown(t *testing.T) {
	for _, returns := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			bridged := Config{Held: func(*replica.Machine) uint64 { return 50 }}
			s := newStream(t, bridged)
			s.until(100)
			store, up := s.open(bridged), make([]atomic.Bool, 1)
			s.fillWithLeavers(store, s.stores[:1], up)
			if time.Sleep(gapWait / 2); !store.Fetching(50) {
				t.Fatal("the backlog was given up")
			}
			up[0].Store(returns)
			if time.Sleep(gapWait); store.Fetching(50) || store.Has(50) != returns {
				t.Errorf("the member returns: %t; ranges %v", returns, store.Ranges())
			}
		})
	}
}

// A newcomer cannot ask anybody before its list takes effect, so it has given its gap up by then.
func TestRemovalReopensAGapBeforeTheRemovedMemberCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bridged := Config{Held: func(*replica.Machine) uint64 { return 50 }}
		s := newStream(t, bridged)
		s.until(100)
		s.beforeRemoval.Store(true)
		store, up := s.open(bridged), make([]atomic.Bool, 1)
		s.fillWithLeavers(store, s.stores[:1], up)
		gapAt(t, store, 50)
		s.beforeRemoval.Store(false)
		for _, pause := range []time.Duration{0, gapWait / 2} {
			if time.Sleep(pause); !store.Fetching(50) {
				t.Fatalf("the backlog is given up %v after the removal", pause)
			}
		}
		up[0].Store(true)
		if time.Sleep(2 * tick); !store.Has(50) {
			t.Errorf("ranges %v", store.Ranges())
		}
	})
}

func TestStoppedLeaverDoesNotBlockSegmentsWithoutPayloads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStream(t, small, Config{Size: 1 << 20, Except: []string{"t/1"}})
		s.until(1000)
		store := s.open(small)
		store.TakeOver(0)
		s.fillWithLeavers(store, s.stores[:2], make([]atomic.Bool, 1))
		if time.Sleep(2 * tick); !store.Has(plain + 1) {
			t.Errorf("ranges %v", store.Ranges())
		}
	})
}

func TestWhatCannotBeProvenIsAGap(t *testing.T) {
	s := newStream(t, Config{Size: 1 << 20, Except: []string{"t/1"}})
	s.until(1000)
	late := s.open(small)
	s.until(2000)
	liar := newStream(t, small)
	liar.text = "forged"
	liar.until(2000)
	store := s.open(small)
	s.fillFrom(store, s.stores[0], late, liar.stores[0])
	if first := gapAt(t, store, 500); first != 1001 || s.expect(store, first) > 0 || store.Stats().Refused < 2 {
		t.Errorf("the first index is %d; %+v", first, store.Stats())
	}
}

func TestOneMemberCannotVouchForWhatHasNoTree(t *testing.T) {
	s := newStream(t, small, Config{}, Config{})
	s.until(100)
	store := s.open(small)
	s.fillFrom(store, s.stores[0], s.stores[1], s.stores[2])
	if first := gapAt(t, store, 1); first != plain+1 {
		t.Errorf("the first index is %d", first)
	}
}

func TestEveryAlteredByteOfAPieceIsRefused(t *testing.T) {
	s := newStream(t)
	s.until(20)
	store := s.open(small)
	s.until(24)
	p, err := store.serve(t.Context(), &segmentRequest{Index: 24})
	must(t, err)
	check := func(first uint64, data []byte) error {
		offered := &answers{gap: Range{1, 24}, edge: s.m.Tree()}
		_, err := (&Filler{store: store}).check(offered, &segmentAnswer{First: first, Data: data})
		return err
	}
	must(t, check(p.First, p.Data))
	for i := range p.Data {
		altered := bytes.Clone(p.Data)
		altered[i] ^= 1
		if check(p.First, altered) == nil || check(p.First, p.Data[:i]) == nil ||
			uint64(i+1) != p.First && check(uint64(i+1), p.Data) == nil {
			t.Errorf("byte %d", i)
		}
	}
}

func TestPayloadsThatAllLeftOutAreNotAwaited(t *testing.T) {
	before := Config{Size: 1 << 20, Except: []string{"t/1"}}
	s := newStream(t, before, before, before, small)
	s.until(100)
	for want, members := range map[int][]*Store{45: s.stores[:3], 0: s.stores[1:4]} {
		store := s.open(small)
		s.fillFrom(store, slices.Clone(members)...)
		if got := s.expect(store, 11); got != want {
			t.Errorf("%d messages have no payload, want %d", got, want)
		}
	}
}

func TestForgedPieceIsNotDecoded(t *testing.T) {
	e := leaf.Entry{Items: slices.Repeat([]leaf.Item{{Kind: leaf.Ended}}, 50_000)}
	for size := range uint64(2) {
		g := newSegment(1, 0, size > 0, &merkle.Edge{})
		g.add(&e, nil)
		f := &Filler{store: Open(Config{Dir: t.TempDir()})}
		o := &answers{gap: Range{1, 1}, edge: merkle.Edge{Size: size}, enough: 2}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		taken, _ := f.check(o, &segmentAnswer{First: 1, Data: g.data})
		runtime.ReadMemStats(&after)
		if used := after.TotalAlloc - before.TotalAlloc; taken != nil || used > uint64(len(g.data)) {
			t.Errorf("taken: %t; %d bytes allocated for %d", taken != nil, used, len(g.data))
		}
	}
}

func TestOnlyTheEndOfTheGapIsSent(t *testing.T) {
	s := newStream(t, Config{Size: 1 << 30})
	s.until(900)
	edge := s.m.Tree()
	s.until(1000)

	for first, request := range map[uint64]segmentRequest{
		800: {Index: 900, From: 800, Limit: mostPart},
		900: {Index: 900, From: 800, Limit: 1},
	} {
		answer, err := s.stores[0].serve(t.Context(), &request)
		must(t, err)
		g := &segment{first: answer.First, last: 900, data: answer.Attached}
		if g.first != first || !g.leadsTo(edge) || g.seek(901).offset != len(g.data) {
			t.Errorf("%+v: %d bytes from index %d", request, len(g.data), g.first)
		}
	}
}

func TestGapsWaitWhileTheNodeCatchesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStream(t, small)
		s.until(100)
		store := s.open(small)
		var caughtUp atomic.Bool
		store.YieldTo(func(bool) bool { return !caughtUp.Load() })
		s.fillFrom(store, s.stores[0])

		for _, want := range []bool{false, true} {
			time.Sleep(2 * tick)
			if store.Has(50) != want {
				t.Errorf("ranges %v", store.Ranges())
			}
			caughtUp.Store(true)
		}
	})
}

func TestALaggingNodeFillsAGapOnlyForAReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStream(t, small)
		s.until(100)
		store := s.open(small)
		store.YieldTo(func(readerWaits bool) bool { return !readerWaits })
		s.fillFrom(store, s.stores[0])
		read := func(index uint64) error {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			return store.Read(index).Wait(ctx)
		}

		if err := read(101); err == nil || store.Has(100) {
			t.Errorf("a reader of new entries gets %v, and the ranges are %v", err, store.Ranges())
		}
		must(t, read(50))
		if n := store.gapReaders.Load(); n != 0 {
			t.Errorf("%d readers still count as waiting", n)
		}
	})
}

func TestAReaderOutlastsALagThatNeverEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newStream(t, small)
		s.until(100)
		store := s.open(small)
		store.YieldTo(func(bool) bool { return true })
		s.fillFrom(store, s.stores[0])

		if time.Sleep(2 * readerPatience); store.Has(100) {
			t.Error("the gap is filled without a reader")
		}

		// The broker's readers wait in short turns.
		for began := time.Now(); !store.Has(50); {
			ctx, cancel := context.WithTimeout(t.Context(), tick/3)
			err := store.Read(50).Wait(ctx)
			cancel()
			if waited := time.Since(began); waited > 10*time.Minute || waited < readerPatience/2 && store.Has(100) {
				t.Fatalf("after %v the reader gets %v, and the ranges are %v", waited, err, store.Ranges())
			}
		}
	})
}

func TestAFetchLeavesMostOfTheLinkToALaggingNode(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var requests atomic.Int64
		members := rpc.New(rpc.Config{
			Numbers: func() []int { return []int{0, 1} },
			Request: func(context.Context, int, []byte) (io.ReadCloser, error) {
				requests.Add(1)
				time.Sleep(time.Second)
				return nil, io.EOF
			},
		})
		s := newStream(t, small)
		s.until(100)
		store := s.open(small)
		store.YieldTo(func(readerWaits bool) bool { return !readerWaits })
		store.gapReaders.Add(1)

		f := NewFiller(store, members, func() []int { return nil }, s.do)
		f.limit = mostPart
		ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
		defer cancel()
		f.Run(ctx)

		if requests.Load() != 4 || f.limit != leastPart {
			t.Errorf("%d requests, the next for %d bytes", requests.Load(), f.limit)
		}
	})
}

// An older program ignores the limit, and sends no attachment. This one is slow, too.
func TestSlowOlderMemberIsHeardAndThenAskedLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		members := rpc.New(rpc.Config{
			Numbers: func() []int { return []int{0, 1, 2, 3} },
			Request: func(ctx context.Context, _ int, _ []byte) (io.ReadCloser, error) {
				time.Sleep(time.Minute)
				return io.NopCloser(bytes.NewBufferString(`{"answer":{"first":1,"data":"YQ=="}}`)), ctx.Err()
			},
		})
		f := NewFiller(newStream(t).open(small), members, nil, nil)
		f.source = 1

		answer, err := f.ask(t.Context(), 1, Range{1, 2})
		if order := f.peers(); err != nil || string(answer.Data) != "a" || order[2] != 1 {
			t.Errorf("%+v, %v; the next order is %v", answer, err, order)
		}
	})
}

func TestRetriesOfNewerGapsDoNotKeepARemovedMemberWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		hanging := rpc.New(rpc.Config{
			Numbers: func() []int { return []int{0, 1} },
			Request: func(context.Context, int, []byte) (io.ReadCloser, error) {
				time.Sleep(10 * time.Second)
				return nil, io.EOF
			},
		})

		// Each absence leaves a gap.
		s := newStream(t)
		cfg := small
		cfg.Dir = t.TempDir()
		var store *Store
		for range 4 {
			s.stores = nil
			s.until(s.m.Index() + 10)
			store = s.open(cfg)
			s.until(s.m.Index() + 10)
			store.flush(true)
		}

		f := NewFiller(store, hanging, func() []int { return nil }, s.do)
		store.TakeOver(2)
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		f.Run(ctx)

		if !store.TakeOver(2) {
			t.Errorf("the removed member still waits; ranges %v", store.Ranges())
		}
	})
}
