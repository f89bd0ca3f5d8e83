package transfer

import (
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// item counts how often it was closed.
type item struct {
	rank   int64
	closed atomic.Int32
}

func (i *item) Close() { i.closed.Add(1) }

func TestShelf(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const keep = time.Minute
		s := Shelf[*item]{Keep: keep}
		expect := func(when string, closed map[*item]int32) {
			t.Helper()
			synctest.Wait()
			for i, want := range closed {
				if got := i.closed.Load(); got != want {
					t.Errorf("%s: item %d was closed %d times, want %d", when, i.rank, got, want)
				}
			}
		}
		below := func(rank int64) func(*item) int64 {
			return func(i *item) int64 {
				if i.rank > rank {
					return -1
				}
				return i.rank
			}
		}
		a, b, c, d := &item{rank: 10}, &item{rank: 20}, &item{rank: 30}, &item{rank: 40}
		s.Release(s.Put(1, a))
		s.Release(s.Put(2, b))
		s.Release(s.Put(1, c))
		expect("peer 1 got another one", map[*item]int32{a: 1, b: 0, c: 0})
		if s.Get(below(19)) != nil {
			t.Error("an item that does not suit is returned")
		}
		used := s.Get(below(40))
		if used.Item != c {
			t.Fatalf("got item %d", used.Item.rank)
		}
		time.Sleep(keep)
		expect("an item is used for long", map[*item]int32{b: 1, c: 0})
		s.Release(s.Put(1, d))
		expect("an item is used that is not kept any more", map[*item]int32{c: 0, d: 0})
		s.Release(used)
		expect("it is not used any more", map[*item]int32{c: 1, d: 0})
		used = s.Get(below(40))
		s.Close()
		expect("the shelf was closed", map[*item]int32{d: 0})
		s.Release(used)
		late := s.Put(3, &item{})
		s.Release(late)
		expect("and is empty", map[*item]int32{d: 1, late.Item: 1})
	})
}

// TestShelfClosesOnce checks that an item is closed exactly once, whatever runs concurrently.
func TestShelfClosesOnce(t *testing.T) {
	s := Shelf[*item]{Keep: time.Hour}
	items := make([]item, 1000)
	var all sync.WaitGroup
	for part := range 4 {
		all.Go(func() {
			for i := part; i < len(items); i += 4 {
				l := s.Put(1, &items[i])
				s.Release(s.Get(func(*item) int64 { return 0 }))
				s.expire(time.Now().Add(2 * s.Keep))
				if l.Item.closed.Load() > 0 {
					t.Error("an item was closed while it was used")
				}
				s.Release(l)
			}
		})
	}
	all.Wait()
	s.Close()
	for i := range items {
		if n := items[i].closed.Load(); n != 1 {
			t.Fatalf("item %d was closed %d times", i, n)
		}
	}
}
