package removed

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// Where no member can submit marks, as below level.Marks, a node asks the members for theirs when it
// starts, and after a forget. Question and answer are those of release 0.6.0.

// Request asks for the removed users whose names sort after a given one.
type Request struct {
	After string `json:"after"`
}

// Page is a part of a node's removed users.
type Page struct {
	Users  map[string]json.RawMessage `json:"users,omitempty"`  // marks without a second entry, by name
	Second map[string]json.RawMessage `json:"missed,omitempty"` // the second entries
	Last   string                     `json:"last,omitempty"`   // the page's last name if more follow
	Wiped  bool                       `json:"wiped,omitempty"`  // the node has yet to ask the others
}

// pageBytes is the size at which a page ends. A thin link must carry it within seconds.
const pageBytes = 8 << 10

// Page answers a Request.
func (u *Users) Page(_ context.Context, r *Request) (Page, error) {
	page := Page{Users: map[string]json.RawMessage{}, Second: map[string]json.RawMessage{}}
	page.Wiped = u.informed.Err() == nil

	own := u.own.Load()
	first, _ := slices.BinarySearch(own.removed, r.After+"\x00") // no name lies between the two
	size := 0
	for _, name := range own.removed[first:] {
		m := *own.byName[name]
		if m.Second != nil {
			page.Second[name], _ = json.Marshal(m.Second) // texts and booleans cannot fail
			m.Second = nil
		}
		page.Users[name] = []byte(m.encode())

		size += len(name) + len(page.Users[name]) + len(page.Second[name])
		if size >= pageBytes {
			page.Last = name
			break
		}
	}
	return page, nil
}

// patience is how long logins wait for the members' answers. After a start, links return one by one.
const patience = 10 * time.Second

// keepAsking asks the members, and again after each change of the [[forget]] tables. A new table cancels
// the answers on its user, although the members may have added and removed that user since.
func (u *Users) keepAsking(ctx context.Context) {
	defer time.AfterFunc(patience, u.inform).Stop()

	for ctx.Err() == nil {
		round, stop := context.WithCancel(ctx)
		u.stopAsking.Store(&stop)
		u.askMembers(round)
		<-round.Done()
	}
}

// askMembers adds the other members' removed users to the own ones, which can only narrow rights. It
// returns when all members have answered, or when they can submit marks.
func (u *Users) askMembers(ctx context.Context) {
	faulty := event.Members(len(u.config.Members())).Faulty()
	others := slices.DeleteFunc(u.config.Members(), func(n int) bool { return n == u.config.Self() })

	var mu sync.Mutex
	senders := map[string]int{}
	heard := map[string]*mark{}
	tried := map[int]bool{}
	silent := len(others)

	pace.Parallel(others, func(_, member int) {
		retries := pace.Backoff{Min: time.Second, Max: patience}
		for u.config.Level() < level.Marks || len(u.config.Speakers()) == 0 {
			theirs, err := u.fetch(ctx, member)
			if ctx.Err() != nil {
				return
			}

			// A cancelled mark would cancel those that it is merged with.
			files := u.own.Load().files
			maps.DeleteFunc(theirs, func(name string, m *mark) bool { return m.Forgets < files.Forgets(name) })

			// Unless an administrator names a user, more members must do so than may lie.
			mu.Lock()
			for name, m := range theirs {
				senders[name]++
				heard[name] = merge(heard[name], m)
				theirs[name] = heard[name]
				if senders[name] <= faulty && !u.speaks(member) {
					delete(theirs, name)
				}
			}
			tried[member] = true
			if err == nil {
				u.learn(theirs)
				silent--
			}
			if len(tried) == len(others) && silent <= faulty {
				u.inform()
			}
			mu.Unlock()

			if len(theirs) > 0 {
				u.config.Changed()
			}
			if err == nil || !pace.Sleep(ctx, retries.Next()) {
				return
			}
		}
	})

	if ctx.Err() == nil { // a stop is no answer
		u.inform()
	}
}

// fetch returns a member's removed users. A liar cannot make it endless, nor fill the memory.
func (u *Users) fetch(ctx context.Context, member int) (map[string]*mark, error) {
	const mostUsers, mostBytes = 1 << 20, 256 << 20

	theirs := map[string]*mark{}
	r := &Request{}
	for size := 0; size < mostBytes && len(theirs) < mostUsers; {
		page, err := u.Ask(ctx, member, r)
		if err != nil {
			return nil, err
		}

		for name, encoded := range page.Users {
			m := decode(string(encoded))
			if second := page.Second[name]; second != nil && json.Unmarshal(second, &m.Second) != nil {
				m.Second = &users.Rules{} // what is not understood allows nothing
			}
			m.Removed = true
			theirs[name] = m
			size += len(name) + len(encoded) + len(page.Second[name])
		}

		if page.Last <= r.After || page.Users[page.Last] == nil {
			break
		}
		r = &Request{After: page.Last}
	}
	return theirs, nil
}

// Await waits until a node that has started without marks has heard from the members. It reports false
// if ctx ends first.
func (u *Users) Await(ctx context.Context) bool {
	return pace.Closed(u.informed.Done()) || pace.Await(ctx, u.informed.Done())
}
