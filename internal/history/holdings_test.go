package history

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/gossip/rpc"
	"github.com/foxmq/foxmq/internal/replica"
)

// storeWithGaps returns a store that has the indexes 11 to 20 and 31 to 40, and does not fetch yet.
func storeWithGaps(t *testing.T, cfg Config) (*stream, *Store) {
	s := newStream(t)
	cfg.Dir = t.TempDir()

	var store *Store
	for _, last := range []uint64{20, 40} {
		s.stores = nil
		s.until(last - 10)
		store = s.open(cfg)
		s.until(last)
		store.flush(true)
	}
	return s, store
}

func TestHoldingsTellWhatIsFetchedFromWhatNobodyHas(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cfg := small
		cfg.Held = func(*replica.Machine) uint64 { return 26 }
		s, store := storeWithGaps(t, cfg)
		gaps := []Range{{1, 10}, {21, 30}}

		alone := rpc.New(rpc.Config{Numbers: func() []int { return []int{0} }})
		NewFiller(store, alone, func() []int { return nil }, s.do)
		h, err := store.AskHoldings(t.Context(), 0, true)
		must(t, err)
		if !slices.Equal(h.Ranges, []Range{{11, 20}, {31, 40}}) || !slices.Equal(h.Fetching, gaps) || h.Bridges != 26 {
			t.Errorf("before it has asked: %+v", h)
		}
		if stats := store.Stats(); stats.Fetching != 20 || stats.Awaited != 5 {
			t.Errorf("it fetches %d indexes, and %d are awaited; want 20 and 5", stats.Fetching, stats.Awaited)
		}

		s.fillFrom(store, s.open(small))
		time.Sleep(time.Minute)
		h, _ = store.holdings()
		if len(h.Fetching) > 0 || !slices.Equal(h.Stuck, gaps) || store.Stats().Fetching > 0 {
			t.Errorf("after it has asked in vain: %+v", h)
		}
	})
}

func TestABacklogIsFetchedBeforeOlderHistory(t *testing.T) {
	s, store := storeWithGaps(t, small)
	NewFiller(store, rpc.New(rpc.Config{}), func() []int { return nil }, s.do)

	// The member that has the newer gap was away for a while.
	newer, above, _ := store.nextGap()
	above.unavailable = true
	if gap, _, _ := store.nextGap(); gap == newer {
		t.Errorf("%v comes first, although it was given up and nobody waits for it", gap)
	}

	store.oldestBacklog.Store(newer.Last)
	if gap, _, _ := store.nextGap(); gap != newer {
		t.Errorf("%v comes before %v, for which a session waits", gap, newer)
	}
}

func TestRecentIsTheNewerHalfOfWhatTheLimitsAllow(t *testing.T) {
	now := func() int64 { return at(20_000) }
	s := newStream(t, small, Config{Size: small.Size, Age: 2000 * time.Second, Now: now}, Config{Size: 1 << 30})
	s.until(20_000)

	for i, want := range []Range{{15_000, 18_000}, {18_001, 19_000}, {1, 1}} {
		if got := s.stores[i].firstRecent(); got < want.First || got > want.Last {
			t.Errorf("store %d: %d, want within %v", i, got, want)
		}
	}
}
