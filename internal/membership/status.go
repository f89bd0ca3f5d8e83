package membership

import "slices"

// Status describes the list of members and the way to the next one.
type Status struct {
	Number      uint64     `json:"number" jsonschema:"of the present list; the founding one is 1"`
	ID          string     `json:"id,omitempty" jsonschema:"the start of its hash, unless it is the founding one"`
	Members     []int      `json:"members" jsonschema:"their numbers"`
	NotSwitched []int      `json:"not_switched,omitempty" jsonschema:"members that have not told this node that they have the state of this list"`
	Proposals   []Proposal `json:"proposals,omitempty" jsonschema:"the lists that members have approved"`

	// For metrics: how many have not switched, have approved the leading proposal, and catch up for it.
	Behind, Approvals, Learning int `json:"-"`
}

// Proposal is how a next list stands.
type Proposal struct {
	ID         string `json:"id" jsonschema:"the start of the list's hash"`
	Members    []int  `json:"members" jsonschema:"their numbers"`
	Leaving    []int  `json:"leaving,omitempty" jsonschema:"present members that are removed or replaced"`
	Approved   []int  `json:"approved,omitempty" jsonschema:"present members whose operators have approved"`
	Ready      []int  `json:"ready,omitempty" jsonschema:"newcomers that have caught up"`
	CatchingUp []int  `json:"catching_up,omitempty" jsonschema:"newcomers that have not, or do not run"`
	Decided    bool   `json:"decided,omitempty" jsonschema:"the members are about to switch to it"`
}

// Status describes the poll. NotSwitched are places in the present list.
func (p *Poll) Status(present *List, notSwitched []int) Status {
	s := Status{Number: present.Number, Members: Numbers(present.Members)}
	if s.Number > 1 {
		s.ID, s.NotSwitched, s.Behind = present.ID(), present.Numbers(notSwitched), len(notSwitched)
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
		s.Proposals = append(s.Proposals, next)
	}
	return s
}
