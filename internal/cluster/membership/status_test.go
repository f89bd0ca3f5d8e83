package membership

import "testing"

func TestWhatAProposalWaitsFor(t *testing.T) {
	c := newCast(t)
	remove := c.next([]int{3})
	replace := c.next(nil, c.member(2, 4))
	grow := c.next(nil, c.member(-1, 4), c.member(-1, 5), c.member(-1, 6))
	for _, test := range []struct {
		list     *List
		approved []int
		want     string
	}{
		{remove, []int{0, 2, 3}, "the approval of member 1"},
		{remove, []int{0}, "the approval of members 1, 2"},
		{c.next([]int{1, 2, 3}), []int{1}, "the approval of 2 of members 0, 2, 3, among them member 0"},
		{remove, []int{0, 1, 2}, "the members to switch to it"},
		{
			c.next(nil, c.member(-1, 4)),
			[]int{0, 1, 2},
			"1 more of its members: member 3 can approve, and the new member 4 can start and catch up",
		},
		{
			replace,
			[]int{0, 2},
			"the approval of 1 of members 1, 3, and for 2 more of its members: members 1, 3 can approve, and the new member 2 can start and catch up",
		},
		{
			replace,
			[]int{0, 1, 2},
			"1 more of its members: member 3 can approve, and the new member 2 can start and catch up",
		},
		{grow, []int{0, 1, 2, 3}, "1 of members 4, 5, 6 to start and catch up"},
	} {
		s := c.approve(&Poll{}, test.list, 1, test.approved...).Status(c.present, nil)
		if p, _ := s.Proposal(test.list.ID()); p.WaitsFor != test.want {
			t.Errorf("%v approved by %v waits for %q, want %q",
				Numbers(test.list.Members), test.approved, p.WaitsFor, test.want)
		}
	}

	p := c.approve(&Poll{}, grow, 1, 0, 1)
	for key := 4; key < 7; key++ {
		p = p.Confirm(c.present, grow.Digest(), c.ready(grow, key, 1), 1)
	}
	if got, want := p.Status(c.present, nil).Proposals[0].WaitsFor, "the approval of 1 of members 2, 3"; got != want {
		t.Errorf("with all newcomers ready it waits for %q, want %q", got, want)
	}
}
