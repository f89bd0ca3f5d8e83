package users

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"

	"github.com/foxmq/foxmq/internal/util/container"
)

// These functions find what the members' pages of removed users agree on.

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

// HasUnconfirmed reports whether the pages have a user on whose rules too few of them agree.
func HasUnconfirmed(pages []RosterPage, faulty int) bool {
	for _, all := range claimsIn(pages) {
		if len(all) <= faulty || agreedRestriction(all, faulty).disputed {
			return true
		}
	}
	return false
}

// agreedUsers returns the users that at least one correct member has sent.
func agreedUsers(pages []RosterPage, faulty int) map[string]*restriction {
	agreed := map[string]*restriction{}
	for name, all := range claimsIn(pages) {
		if len(all) <= faulty {
			continue
		}

		// The members that have missed a change can be enough to agree among themselves.
		r := agreedRestriction(all, faulty)
		for _, entry := range agreedEntries(pages, name, r.Forgets, faulty) {
			r.addEntry(entry)
		}
		agreed[name] = r
	}
	return agreed
}

// agreedRestriction returns a restriction that at least one correct member has sent. If the claims
// differ too much to tell, as when a member has missed a change of the files, it allows nothing.
func agreedRestriction(claims []json.RawMessage, faulty int) *restriction {
	votes := map[string]int{}
	disputed := &restriction{Entry: &Rules{}, disputed: true}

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

// agreedEntries returns each entry that at least one correct member applies to a user.
func agreedEntries(pages []RosterPage, name string, forgets, faulty int) (agreed []*Rules) {
	votes := map[string]int{}
	for _, page := range pages {
		for _, encoded := range page.entries(name, forgets) {
			votes[encoded]++
			if votes[encoded] == faulty+1 {
				agreed = append(agreed, decodeEntry(encoded))
			}
		}
	}
	return agreed
}

// entries returns the different entries for which a page votes, in JSON. The node's own page has no
// vote, since it may be from a backup. Nor has one from before the user was last forgotten.
func (p RosterPage) entries(name string, forgets int) (all []string) {
	var claim struct {
		Entry   json.RawMessage `json:"entry"`
		Forgets int             `json:"forgets"`
	}
	if p.Own || json.Unmarshal(p.Users[name], &claim) != nil || claim.Forgets < forgets {
		return nil
	}

	for _, entry := range []json.RawMessage{claim.Entry, p.Missed[name]} {
		if entry != nil {
			all = append(all, string(entry))
		}
	}
	return slices.Compact(all)
}

func decodeEntry(encoded string) (entry *Rules) {
	if json.Unmarshal([]byte(encoded), &entry) != nil {
		return &Rules{} // a newer release's rules allow nothing
	}
	return entry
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

	names := slices.DeleteFunc(slices.Sorted(maps.Keys(agreed)), func(name string) bool { return name <= after })

	// Pages end at different names if the members' users differ. A name after the earliest end may only
	// lack the vote of the member whose page was full. But liars could slow the fetch with early ends,
	// so one that may be a lie must pass an eighth of the names. The price is that users can be missed
	// if a correct member's page has hardly any agreed name.
	slices.Sort(ends)
	for earlier, end := range ends {
		passed := container.Count(names, func(name string) bool { return name <= end })
		switch {
		case passed > 0 && (earlier == faulty || 8*passed >= len(names)):
			return names[passed-1]
		case earlier == faulty:
			return end
		}
	}

	if len(names) == 0 {
		return ""
	}
	return names[len(names)/8]
}
