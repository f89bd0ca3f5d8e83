package history

import (
	"os"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/replica"
)

func TestABridgesHistoryIsWrittenAtMostOnce(t *testing.T) {
	const seconds, perSecond, perCheckpoint = 120, 100, 40
	written := func(held func(*replica.Machine) uint64) (total int64, store *Store) {
		s := newStream(t, Config{Held: held})
		s.apply(bridgeFor("#"))
		store = s.stores[0]

		seen := map[string]bool{}
		for second := 1; second <= seconds; second++ {
			s.until(s.m.Index() + perSecond)
			store.onTick()
			store.flush(second%perCheckpoint == 0)

			files, _ := os.ReadDir(store.cfg.Dir)
			for _, file := range files {
				info, err := file.Info()
				must(t, err)
				if !seen[file.Name()] {
					total += info.Size()
				}
				seen[file.Name()] = true
			}
		}

		if restarted := s.open(store.cfg); !restarted.Has(held(s.m)) {
			t.Errorf("the last checkpoint lacks part of the backlog: %v", restarted.Ranges())
		}
		return total, store
	}

	away, store := written(func(*replica.Machine) uint64 { return 1 })
	if backlog := store.Bytes(1); away > backlog {
		t.Errorf("%d bytes were written for a backlog of %d", away, backlog)
	}
	if sent, _ := written(func(m *replica.Machine) uint64 { return max(m.Index(), 2) - 1 }); sent > away/4 {
		t.Errorf("%d of %d bytes were written although the bridge kept up", sent, away)
	}
}

func TestASentBacklogStaysUntilTheLogIsSynced(t *testing.T) {
	const seconds = 10
	position := uint64(1)
	s := newStream(t, Config{
		Held:         func(*replica.Machine) uint64 { return position },
		SyncInterval: seconds * time.Second,
	})
	s.apply(bridgeFor("#"))
	store := s.stores[0]

	for second := range 2 * seconds {
		s.until(s.m.Index() + 300)
		store.onTick()
		store.flush(false)
		position = s.m.Index()
		if second <= seconds && !store.Has(1) {
			t.Fatalf("it is gone after %d s", second)
		}
	}
	if store.Has(1) {
		t.Error("it is never removed")
	}
}
