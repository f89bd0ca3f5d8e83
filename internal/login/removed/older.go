package removed

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// Where no member can submit marks, as below level.Marks, a node asks the members for theirs when it
// starts. Question and answer are those of release 0.6.0.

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
	first, found := slices.BinarySearch(own.removed, r.After)
	if found {
		first++
	}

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

// Ask asks one member for a page.
type Ask func(ctx context.Context, member int, r *Request) (Page, error)

// patience is how long logins wait for the members' answers. After a start, links return one by one.
const patience = 10 * time.Second

// AskMembers adds the other members' removed users to the own ones, and calls changed after each answer.
// All answers apply, which can only narrow rights. It returns when all members have answered, or once
// needed returns false.
func (u *Users) AskMembers(ctx context.Context, ask Ask, needed func() bool, changed func()) {
	members := u.config.Members()
	silent := slices.DeleteFunc(membership.Numbers(members.Members), func(n int) bool { return n == u.config.Self() })
	retries := pace.Backoff{Min: time.Second, Max: patience}

	defer u.inform()
	defer time.AfterFunc(patience, u.inform).Stop()

	for len(silent) > 0 && needed() {
		pace.Parallel(silent, func(i, member int) {
			if theirs, err := fetch(ctx, member, ask); err == nil {
				u.adopt(theirs)
				changed()
				silent[i] = -1
			}
		})

		silent = slices.DeleteFunc(silent, func(member int) bool { return member < 0 })
		if len(silent) <= members.Size().Faulty() {
			u.inform()
		}
		if !pace.Sleep(ctx, retries.Next()) {
			return
		}
	}
}

// fetch returns a member's removed users. A liar cannot make it endless, nor fill the memory.
func fetch(ctx context.Context, member int, ask Ask) (map[string]*mark, error) {
	const mostBytes = 256 << 20

	theirs := map[string]*mark{}
	r := &Request{}
	for size := 0; size < mostBytes && len(theirs) < maxRemoved; {
		page, err := ask(ctx, member, r)
		if err != nil {
			return nil, err
		}

		for name, encoded := range page.Users {
			m := decode(string(encoded))
			if second := page.Second[name]; second != nil && json.Unmarshal(second, &m.Second) != nil {
				m.Second = &users.Rules{} // what is not understood allows nothing
			}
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

// adopt adds a member's marks to the own ones. Only the own file can forget a user.
func (u *Users) adopt(theirs map[string]*mark) {
	u.amend(func(own map[string]*mark, files users.Listing) {
		for name, m := range theirs {
			m.Removed, m.Shared = true, false
			if !files.Has(name) && m.Forgets >= files.Forgets(name) {
				own[name] = merge(own[name], m)
			}
		}
	})
}

// Await waits until a node that has started without marks has heard from the members. It reports false
// if ctx ends first.
func (u *Users) Await(ctx context.Context) bool {
	return pace.Closed(u.informed.Done()) || pace.Await(ctx, u.informed.Done())
}
