package membership

import (
	"fmt"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/container"
)

// Status describes the present list of members and the proposals for the next one.
type Status struct {
	Number      uint64     `json:"number" jsonschema:"the number of the current list of members; the first list is 1"`
	ID          string     `json:"id,omitempty" jsonschema:"the first digits of the list's hash; absent for the first list"`
	Members     []int      `json:"members" jsonschema:"the numbers of the list's members"`
	NotSwitched []int      `json:"not_switched,omitempty" jsonschema:"members that are not yet known to have switched to this list"`
	Proposals   []Proposal `json:"proposals,omitempty" jsonschema:"the proposed next lists that members have approved"`

	// These numbers are for metrics. Behind counts the members in NotSwitched. The other two
	// describe the proposal with the most approvals: Approvals counts its approvals, and Learning
	// counts its joining members that are still catching up.
	Behind, Approvals, Learning int `json:"-"`
}

// Proposal describes a proposed list and what it waits for.
type Proposal struct {
	ID         string `json:"id" jsonschema:"the first digits of the list's hash"`
	Members    []int  `json:"members" jsonschema:"the numbers of the list's members"`
	Leaving    []int  `json:"leaving,omitempty" jsonschema:"current members that this list removes or replaces"`
	Approved   []int  `json:"approved,omitempty" jsonschema:"current members whose operators have approved this list"`
	Ready      []int  `json:"ready,omitempty" jsonschema:"new members that have caught up"`
	CatchingUp []int  `json:"catching_up,omitempty" jsonschema:"new members that have not caught up, or are not running"`
	Decided    bool   `json:"decided,omitempty" jsonschema:"the list is decided, and the members are about to switch to it"`
	WaitsFor   string `json:"waits_for" jsonschema:"a description of what must happen before the list takes effect"`
}

// Status describes the poll. The argument notSwitched holds the slots (indexes in the present list)
// of the members that have not yet switched to the present list.
func (p *Poll) Status(present *List, notSwitched []int) Status {
	s := Status{Number: present.Number, Members: Numbers(present.Members)}
	if s.Number > 1 {
		s.ID = present.ID()
		s.NotSwitched = present.Numbers(notSwitched)
		s.Behind = len(notSwitched)
	}
	tallies := p.Tallies()
	if p.Decided != nil {
		tallies = []Tally{{List: p.Decided}}
	}
	for _, t := range tallies {
		next := Proposal{
			ID: t.List.ID(), Members: Numbers(t.List.Members), Leaving: Numbers(present.Without(t.List)),
			Approved: t.Approved, Ready: t.Ready, Decided: p.Decided != nil,
		}
		for _, m := range t.List.Without(present) {
			if !next.Decided && !slices.Contains(t.Ready, m.Number) {
				next.CatchingUp = append(next.CatchingUp, m.Number)
			}
		}
		if len(t.Approved) > s.Approvals {
			s.Approvals, s.Learning = len(t.Approved), len(next.CatchingUp)
		}
		next.WaitsFor = s.WaitsFor(&next)
		s.Proposals = append(s.Proposals, next)
	}
	return s
}

// Proposal returns the proposal of the list with that ID, and whether there is one.
func (s *Status) Proposal(id string) (Proposal, bool) {
	found := container.Find(s.Proposals, func(p Proposal) bool { return p.ID == id })
	return found, found.ID != ""
}

// WaitsFor says what has to happen before a proposal is in force. It puts the two conditions of
// Poll.decide into words.
func (s *Status) WaitsFor(p *Proposal) string {
	if p.Decided {
		return "the members to switch to it"
	}
	silent := except(s.Members, p.Approved)
	staying := except(silent, p.Leaving)
	approvals := event.Members(len(s.Members)).Quorum() - len(p.Approved)
	able := event.Members(len(p.Members)).Quorum() - len(except(p.Approved, p.Leaving)) - len(p.Ready)
	ofPresent := "the approval of " + some(approvals, silent)
	var ofNext string
	switch {
	case able <= max(0, approvals-(len(silent)-len(staying))):
		// The approvals that the old list still needs are enough for the new list.
		return ofPresent
	case len(p.CatchingUp) == 0 && able >= approvals:
		return "the approval of " + some(able, staying)
	case len(p.CatchingUp) == 0:
		return fmt.Sprintf("%s, among them %s", ofPresent, some(able, staying))
	case len(staying) == 0:
		ofNext = some(able, p.CatchingUp) + " to start and catch up"
	default:
		ofNext = fmt.Sprintf("%d more of its members: %s can approve, and the new %s can start and catch up",
			able, Name(staying), Name(p.CatchingUp))
	}
	if approvals > 0 {
		return ofPresent + ", and for " + ofNext
	}
	return ofNext
}

func except(members, others []int) []int {
	return slices.DeleteFunc(slices.Clone(members), func(m int) bool { return slices.Contains(others, m) })
}

// some returns a text such as "2 of members 1, 3, 4".
func some(count int, members []int) string {
	if count >= len(members) {
		return Name(members)
	}
	return fmt.Sprintf("%d of %s", count, Name(members))
}

// Name formats member numbers as "member 1" or "members 1, 2".
func Name(members []int) string {
	word := "members "
	if len(members) == 1 {
		word = "member "
	}
	return word + strings.Trim(strings.ReplaceAll(fmt.Sprint(members), " ", ", "), "[]")
}
