package history

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/leaf"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/util/merkle"
)

// stream is a machine with one client, whose transactions are a second apart.
type stream struct {
	t      testing.TB
	m      *replica.Machine
	text   string // in every payload
	stores []*Store
	leaves []merkle.Hash // by index

	applying      sync.Mutex  // a Filler reads the machine only between two transactions, as in a node
	beforeRemoval atomic.Bool // the Fillers know of no removed member yet
	follows       bool        // the store that fetches is a follower's
}

// plain is the last index before the tree.
const plain = 6

// newStream returns a stream that has just got its tree, recorded by stores with these
// configurations.
func newStream(t testing.TB, configs ...Config) *stream {
	s := &stream{t: t, m: replica.New(1, limit.Defaults), leaves: make([]merkle.Hash, 1)}
	for _, cfg := range configs {
		s.open(cfg)
	}
	s.m.VerifyPromises(func(*event.LevelPromise) bool { return true })
	s.apply(&command.Connect{Connection: 1, ClientID: "c"})
	s.until(plain - 1)
	s.apply(&command.Rise{
		Level: level.Highest, Promises: []event.LevelPromise{{Level: level.Highest, Time: at(plain)}},
	})
	return s
}

// open starts a store at the present index.
func (s *stream) open(cfg Config) *Store {
	if cfg.Dir == "" {
		cfg.Dir = s.t.TempDir()
	}
	store := Open(cfg)
	store.Resume(s.m)
	s.stores = append(s.stores, store)
	return store
}

func (s *stream) apply(cmd command.Command) {
	s.applying.Lock()
	defer s.applying.Unlock()

	var r effect.Result
	s.m.Apply(at(s.m.Index()+1), 0, cmd.Append(command.Header{Incarnation: 1, Number: s.m.Index()}.Append(nil)), &r)
	if r.Outcome != effect.Applied {
		s.t.Fatalf("%T: outcome %d", cmd, r.Outcome)
	}
	var e leaf.Entry
	r.Entry(&e)
	s.leaves = append(s.leaves, new(leaf.Hasher).Leaf(&e))
	r.Effects = append(r.Effects, effect.Effect{Kind: effect.Assign}) // jobs of queues may follow any transaction
	for _, store := range s.stores {
		store.Append(s.m, &r)
	}
}

func at(index uint64) int64 { return int64(index) * int64(time.Second) }

func (s *stream) payload(index uint64) []byte {
	return fmt.Appendf(nil, "<%s%d>%60s", s.text, index, "")
}

// until publishes up to an index, on the topics t/0 and t/1 in turn.
func (s *stream) until(last uint64) {
	for i := s.m.Index() + 1; i <= last; i++ {
		s.apply(&command.Publish{
			Connection: 1, Message: command.Message{Topic: fmt.Sprint("t/", i%2), Payload: s.payload(i)},
		})
	}
}

// expect reads everything from an index on, checks it, and returns the number of messages without
// a payload.
func (s *stream) expect(store *Store, from uint64) (erased int) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	defer cancel()
	for r := store.Read(from); from <= s.m.Index(); {
		must(s.t, r.Wait(ctx))
		must(s.t, r.Scan(func(index uint64, e *leaf.Entry) {
			if index != from || e.Time != at(index) || index > plain && new(leaf.Hasher).Leaf(e) != s.leaves[index] {
				s.t.Fatalf("index %d: got %d, %+v", from, index, e)
			}
			for _, item := range e.Items {
				if item.Erased {
					erased++
				} else if item.Kind == leaf.Message && index <= plain &&
					!bytes.HasPrefix(item.Payload, fmt.Appendf(nil, "<%d>", index)) {
					s.t.Fatalf("index %d: payload %q", index, item.Payload)
				}
			}
			from++
		}))
	}
	return erased
}

// gapAt returns the index that a reader is told after the gap at an index.
func gapAt(t *testing.T, s *Store, index uint64) uint64 {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	err := s.Read(index).Wait(ctx)
	gap, ok := errors.AsType[*GapError](err)
	if !ok {
		t.Fatalf("index %d: %v, want a gap", index, err)
	}
	return gap.Next
}

// Has reports whether this node has every entry from the given index up to the last applied
// one (Store.Last).
func (s *Store) Has(from uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, g := range s.segments[s.search(from):] {
		if g.first > from {
			return false
		}
		from = g.last + 1
	}
	return s.resumed && from > s.Last()
}

// stored returns the contents of all files.
func stored(t *testing.T, s *Store) (all []byte) {
	files, err := os.ReadDir(s.cfg.Dir)
	must(t, err)
	for _, f := range files {
		data, err := os.ReadFile(filepath.Join(s.cfg.Dir, f.Name()))
		must(t, err)
		all = append(all, data...)
	}
	return all
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// small has segments of about 500 messages, and room for 7,000.
var small = Config{Size: 1 << 20}
