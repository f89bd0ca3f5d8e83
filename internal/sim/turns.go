package sim

import "math/rand/v2"

// Turns says which nodes take turns in creating events, as those do that share a machine.
type Turns struct {
	Turn  int64 // how long they wait for each other; 0: nobody takes turns
	Hasty int   // so many members, the last ones, do not take turns
}

// takingTurns adds turns to any other faults, from too short ones to ample ones.
func takingTurns(s *Scenario, r *rand.Rand) {
	pick(r, faultKinds()...).draw(s, r)
	*s = s.Resized(min(s.Members, mostMembers))
	s.Turns = Turns{Turn: s.Delay * pick[int64](r, 1, 2, 4), Hasty: pick(r, 0, 0, 0, 1, 2)}
}

// turn returns the node's driver.Policy.Turn.
func (h *host) turn() int64 {
	if h.index >= h.w.sc.Members-h.w.sc.Hasty {
		return 0
	}
	return h.w.sc.Turn
}
