package users

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/util/pace"
)

// A node without a roster, such as a wiped one, asks the members for their removed users. It takes
// those that more members name than may be faulty, so that a liar alone can restrict nobody.

// rosterPageBytes is the size at which a page ends. A thin link must carry it within seconds.
const rosterPageBytes = 8 << 10

// RosterPage is a part of a node's removed users.
type RosterPage struct {
	Users map[string]json.RawMessage `json:"users,omitempty"` // restrictions, by name
	Last  string                     `json:"last,omitempty"`  // the page's last name if more follow
	Wiped bool                       `json:"wiped,omitempty"` // see Store.MarkWiped

	// Missed has the users' restriction.Missed. It stands apart, so that restrictions can be compared as bytes.
	Missed map[string]json.RawMessage `json:"missed,omitempty"`

	// The node still waits for the members that admitted it. One that waits for the present members
	// does not say so, or they could wait for each other.
	Overdue bool `json:"overdue,omitempty"`

	Own bool `json:"-"` // the asking node has answered itself
}

// RosterPages are the members' results of Store.RosterPage.
type RosterPages struct {
	Pages   []RosterPage
	Faulty  int  // how many pages may be false
	Enough  bool // the fetch may go on with these pages
	Overdue bool // users may be missing, which later answers could bring
}

// AskRosters asks the members for the removed users whose names sort after the given one.
type AskRosters func(ctx context.Context, after string) RosterPages

// RosterPage returns the first removed users whose names sort after the given one.
func (s *Store) RosterPage(after string) RosterPage {
	gap := s.roster.gap() // first, since a fetch adds its users before it ends the gap
	page := RosterPage{
		Users:   map[string]json.RawMessage{},
		Missed:  map[string]json.RawMessage{},
		Wiped:   gap == gapWiped,
		Overdue: gap == gapAdmitting,
	}

	all := s.roster.users.Load()
	first, found := slices.BinarySearch(all.removed, after)
	if found {
		first++
	}

	size := 0
	for _, name := range all.removed[first:] {
		// Encoding texts, numbers and booleans cannot fail.
		claim := *all.byName[name]
		if claim.Missed != nil {
			page.Missed[name], _ = json.Marshal(claim.Missed)
			claim.Missed = nil
		}
		page.Users[name], _ = json.Marshal(claim)

		size += len(name) + len(page.Users[name]) + len(page.Missed[name])
		if size >= rosterPageBytes {
			page.Last = name
			break
		}
	}
	return page
}

// CompleteRoster fetches the members' removed users if this node has started without a roster. It
// returns when it has them, or when ctx ends, and reports whether it now has any. Where the admitting
// and the present members differ, the present ones count.
func (s *Store) CompleteRoster(ctx context.Context, admitting, present AskRosters) (found bool) {
	if pace.Closed(s.roster.complete) {
		return false
	}

	if s.IsNewcomer() {
		fetched, overdue, done := fetchRoster(ctx, admitting)
		if !done {
			return false
		}
		dropMissed(fetched)
		s.adopt(fetched) // at once, since other newcomers may need this node's answer
		if overdue {
			s.roster.setGap(gapAdmitting)
		} else {
			s.roster.setGap(noGap)
		}
		s.saveRoster()
	}

	fetched, overdue, done := fetchRoster(ctx, present)
	if !done {
		return false
	}
	s.adopt(fetched)

	// gapWiped must end even if answers are overdue. Such marks could add up until one member is believed alone.
	switch {
	case s.roster.gap() == gapAdmitting:
	case overdue:
		s.roster.setGap(gapPresent)
	default:
		s.roster.setGap(noGap)
	}
	close(s.roster.complete)
	s.saveRoster()
	s.logRemoved()
	return s.roster.HasRemoved()
}

// FetchOverdueRoster keeps asking the members for users that a roster may lack although logins no
// longer wait; see rosterGap. It returns true when it has added a ceiling, and should then be called
// again. It returns false when those members have answered or left, or when ctx ends.
func (s *Store) FetchOverdueRoster(ctx context.Context, admitting, present AskRosters) (found bool) {
	ask := present
	pauses := pace.Backoff{Min: time.Second, Max: time.Second}
	switch s.roster.gap() {
	case gapAdmitting:
		ask = admitting
	case gapStopped:
		pauses.Max = 10 * time.Second // a member that others relay for may stay that way, on a thin link
	}

	for s.roster.gap() != noGap && ctx.Err() == nil {
		if s.fetchUnknown(ctx, ask) {
			return true
		}
		if s.roster.gap() != noGap {
			pace.Sleep(ctx, pauses.Next())
		}
	}
	return false
}

// fetchUnknown asks once, and reports whether it has added a ceiling. It ends the gap unless answers are overdue.
func (s *Store) fetchUnknown(ctx context.Context, ask AskRosters) (found bool) {
	fetched, overdue, done := fetchRoster(ctx, ask)
	if !done {
		return false
	}

	// The admitting list may tolerate fewer liars than the cluster, so it is believed only once.
	if s.roster.gap() == gapAdmitting {
		if overdue {
			return false
		}
		dropMissed(fetched)
	}
	if overdue || s.IsRefreshing() {
		maps.DeleteFunc(fetched, isDisputed)
	}

	missed := !overdue && s.IsRefreshing() && s.noteMissed(fetched)
	found = s.adoptUnknown(fetched) || missed
	if !overdue {
		s.roster.setGap(noGap)
	}
	if found || !overdue {
		s.saveRoster()
	}
	if found {
		s.logRemoved()
	}
	return found
}

// dropMissed removes the second entries from the answer of the admitting members. These may tolerate
// fewer liars than the present ones, and a second entry is never outvoted.
func dropMissed(fetched map[string]*restriction) {
	for _, r := range fetched {
		r.Missed = nil
	}
}

func isDisputed(_ string, r *restriction) bool { return r.disputed }

// noteMissed adds a second ceiling to the removed users for which the members have other rules, and
// reports whether there are any. An entry in permissions.toml is newer than both.
func (s *Store) noteMissed(fetched map[string]*restriction) (noted bool) {
	s.changing.Lock()
	defer s.changing.Unlock()

	known := maps.Clone(s.roster.all())
	for name, theirs := range fetched {
		own := s.removed(name)
		inFile := s.permissions.Load().users[name] != nil
		if own == nil || inFile || theirs.Forgets < own.Forgets {
			continue
		}

		narrowed := *own
		narrowed.addEntry(theirs.Entry)
		narrowed.addEntry(theirs.Missed)
		if narrowed != *own {
			known[name] = &narrowed
			noted = true
		}
	}

	if noted {
		s.roster.set(known)
	}
	return noted
}

// adoptUnknown adopts only the users that the roster lacks, since what this node has learnt meanwhile
// is newer. It reports whether the roster has kept any of them.
func (s *Store) adoptUnknown(fetched map[string]*restriction) bool {
	known := s.roster.all()
	maps.DeleteFunc(fetched, func(name string, _ *restriction) bool { return known[name] != nil })
	if len(fetched) == 0 {
		return false
	}

	s.adopt(fetched)
	for name := range fetched {
		if s.removed(name) != nil {
			return true
		}
	}
	return false
}

// fetchRoster returns the removed users on which a group of members agrees, unless ctx ends first.
func fetchRoster(ctx context.Context, ask AskRosters) (fetched map[string]*restriction, overdue, done bool) {
	fetched = map[string]*restriction{}
	for after := ""; len(fetched) < maxRemoved; {
		got := ask(ctx, after)
		if !got.Enough {
			if !pace.Sleep(ctx, time.Second) {
				return nil, false, false
			}
			continue
		}

		overdue = overdue || got.Overdue
		agreed := agreedUsers(got.Pages, got.Faulty)
		maps.Copy(fetched, agreed)
		after = agreedEnd(got.Pages, got.Faulty, after, agreed)
		if after == "" {
			break
		}
	}
	return fetched, overdue, true
}

// adopt adds to the roster. The node's files come first, and then what the members agree on, since the
// node's own entry may be from a backup.
func (s *Store) adopt(fetched map[string]*restriction) {
	s.changing.Lock()
	defer s.changing.Unlock()

	known := maps.Clone(s.roster.all())
	for name, r := range fetched {
		own := known[name]
		if own != nil {
			r.addEntry(own.Missed)
		}
		if own == nil || !r.disputed {
			known[name] = r
		}
	}
	s.roster.set(nextRoster(known, s.accounts.Load(), s.permissions.Load()))
}

// AwaitRoster waits until Ceilings knows all removed users. It reports false if ctx ends first.
func (s *Store) AwaitRoster(ctx context.Context) bool {
	return pace.Closed(s.roster.complete) || pace.Await(ctx, s.roster.complete)
}
