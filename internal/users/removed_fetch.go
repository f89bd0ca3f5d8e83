package users

import (
	"cmp"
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
}

// RosterPages are the members' results of Store.RosterPage.
type RosterPages struct {
	Pages   []RosterPage
	Faulty  int  // how many pages may be false
	Enough  bool // the fetch may go on with these pages
	Overdue bool // they are too few to be believed, but the silent members could change that
}

// AskRosters asks the members for the removed users whose names sort after the given one.
type AskRosters func(ctx context.Context, after string) RosterPages

// RosterPage returns the first removed users whose names sort after the given one.
func (s *Store) RosterPage(after string) RosterPage {
	page := RosterPage{Users: map[string]json.RawMessage{}, Wiped: s.roster.wiped.Load()}
	all := s.roster.users.Load()
	first, found := slices.BinarySearch(all.removed, after)
	if found {
		first++
	}

	size := 0
	for _, name := range all.removed[first:] {
		page.Users[name], _ = json.Marshal(all.byName[name]) // texts, numbers and booleans cannot fail
		size += len(name) + len(page.Users[name])
		if size >= rosterPageBytes {
			page.Last = name
			break
		}
	}
	return page
}

// MarkWiped notes that this node has started without any data. Until CompleteRoster is done, its
// pages then say nothing against a removed user.
func (s *Store) MarkWiped() { s.roster.wiped.Store(!pace.Closed(s.roster.complete)) }

// MarkNewcomer notes, also on disk, that this node is joining the cluster. The members that admit it
// may be too few to convince the next list, so CompleteRoster then asks them first. A complete roster
// is not marked.
func (s *Store) MarkNewcomer() {
	s.roster.wiped.Store(false) // it has lost nothing
	s.roster.newcomer.Store(!pace.Closed(s.roster.complete))
	s.saveRoster()
}

// IsNewcomer reports whether the roster still lacks the removed users of the members that admit this node.
func (s *Store) IsNewcomer() bool { return s.roster.newcomer.Load() }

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
		s.adopt(fetched) // at once, since other newcomers may need this node's answer
		s.roster.overdue.Store(overdue)
		s.roster.newcomer.Store(false)
		s.saveRoster()
	}

	fetched, _, done := fetchRoster(ctx, present)
	if !done {
		return false
	}
	s.adopt(fetched)
	s.roster.wiped.Store(false)
	close(s.roster.complete)
	s.saveRoster()
	s.logRemoved()
	return s.roster.HasRemoved()
}

// FetchOverdueRoster keeps asking the admitting members if CompleteRoster has gone on without them. It
// returns when they have answered or left, or when ctx ends, and reports whether it has added a user.
func (s *Store) FetchOverdueRoster(ctx context.Context, admitting AskRosters) (found bool) {
	for s.roster.overdue.Load() && pace.Sleep(ctx, time.Second) {
		fetched, overdue, done := fetchRoster(ctx, admitting)
		if overdue || !done {
			continue
		}

		// What this node has learnt meanwhile is newer.
		known := s.roster.all()
		maps.DeleteFunc(fetched, func(name string, _ *restriction) bool { return known[name] != nil })
		s.adopt(fetched)
		s.roster.overdue.Store(false)
		s.saveRoster()
		s.logRemoved()
		return len(fetched) > 0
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

// claimsIn returns what the pages say of each user.
func claimsIn(pages []RosterPage) map[string][]json.RawMessage {
	claims := map[string][]json.RawMessage{}
	for _, page := range pages {
		for name, encoded := range page.Users {
			claims[name] = append(claims[name], encoded)
		}
	}
	return claims
}

// HasUnconfirmed reports whether the pages have a user that too few of them name.
func HasUnconfirmed(pages []RosterPage, faulty int) bool {
	for _, all := range claimsIn(pages) {
		if len(all) <= faulty {
			return true
		}
	}
	return false
}

// agreedUsers returns the users that at least one correct member has sent.
func agreedUsers(pages []RosterPage, faulty int) map[string]*restriction {
	agreed := map[string]*restriction{}
	for name, all := range claimsIn(pages) {
		if len(all) > faulty {
			agreed[name] = agreedRestriction(all, faulty)
		}
	}
	return agreed
}

// agreedRestriction returns a restriction that at least one correct member has sent. If the claims
// differ too much to tell, as when a member has missed a change of the files, it allows nothing.
func agreedRestriction(claims []json.RawMessage, faulty int) *restriction {
	votes := map[string]int{}
	disputed := &restriction{Entry: &Rules{}}

	for _, encoded := range claims {
		r := &restriction{}
		if json.Unmarshal(encoded, r) != nil {
			r.Entry = &Rules{} // a newer release's rules allow nothing
		}

		votes[string(encoded)]++
		if votes[string(encoded)] > faulty {
			return r
		}
		disputed.Limits = cmp.Or(disputed.Limits, r.Limits)
		disputed.Forgets = max(disputed.Forgets, r.Forgets)
	}
	return disputed
}

// agreedEnd returns the name after which to ask next, or "" to end the fetch. Each step passes a
// user of a correct member, so liars cannot make the fetch endless.
func agreedEnd(pages []RosterPage, faulty int, after string, agreed map[string]*restriction) string {
	var ends []string
	for _, page := range pages {
		if page.Last > after {
			ends = append(ends, page.Last)
		}
	}
	if len(ends) == 0 {
		return ""
	}

	end := ""
	if len(ends) > faulty {
		slices.Sort(ends)
		end = ends[faulty]
	}

	// Pages end at different names if the members' users differ. The names after the last agreed
	// one may only lack the vote of a member whose page was full.
	last := ""
	for name := range agreed {
		last = max(last, name)
	}
	if last > after && (end == "" || last < end) {
		return last
	}
	return end
}

// adopt adds to the roster. The node's files come first, and then what the members say, since the
// node's own entry may be from a backup.
func (s *Store) adopt(fetched map[string]*restriction) {
	s.changing.Lock()
	defer s.changing.Unlock()

	known := maps.Clone(s.roster.all())
	maps.Copy(known, fetched)
	s.roster.set(nextRoster(known, s.accounts.Load(), s.permissions.Load()))
}

// AwaitRoster waits until Ceilings knows all removed users. It reports false if ctx ends first.
func (s *Store) AwaitRoster(ctx context.Context) bool {
	return pace.Closed(s.roster.complete) || pace.Await(ctx, s.roster.complete)
}
