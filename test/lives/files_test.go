package lives

import (
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/epoch"
	"github.com/foxmq/foxmq/internal/store"
)

// The checks in this file read the nodes' data directories. They guard rules whose violation harms clients only together with a liar or
// with a fault at one exact moment.

// notes returns what the node has stored about epochs. The caller runs in life.atRest.
func (h *host) notes() epoch.Notes {
	var notes epoch.Notes
	data, err := store.ReadNotes(h.dataDir())
	if err == nil {
		notes, err = epoch.DecodeNotes(data)
	}
	if err != nil {
		h.life.errorf("%s: %v", h, err)
	}
	return notes
}

// checkDomains checks that no two epochs have one domain. Otherwise the events of the first would be valid in the second.
func (l *life) checkDomains() {
	l.atRest(func() {
		for _, h := range l.present() {
			notes := h.notes()
			domains := notes.Domains(l.founding.Domain())
			for i, domain := range domains {
				if first := slices.Index(domains, domain); first < i {
					l.errorf("epochs %d and %d of %s have one domain", first, i, h)
				}
			}
		}
	})
}

// checkHandedOver is called when a removed member has stopped. If it had the state with which the next list begins, a supermajority of
// that list must have entered the new epoch by now.
func (s *storm) checkHandedOver(removed *host, next []*host) {
	s.atRest(func() {
		own := removed.notes()
		entered := slices.DeleteFunc(slices.Clone(next), func(h *host) bool {
			return len(h.notes().Links) < len(own.Links) && !slices.Contains(s.forgetful, h)
		})
		if !own.Behind && len(entered) < own.List(s.founding.Keys()).Size().Quorum() {
			s.errorf("%s has stopped although only %v of %v have the new list", removed, entered, next)
		}
	})
}

// watchHandOver calls checkHandedOver when a member that is being removed stops.
func (s *storm) watchHandOver(leaving *host, next []*host) {
	select {
	case <-leaving.removed:
		s.checkHandedOver(leaving, next)
	case <-s.ctx.Done():
	}
}

// watchRise checks that the old program can no longer open any member's data when the first node rises above its level. The storm's
// faults must have been drawn.
func (s *storm) watchRise(old uint64) {
	raised, hosts := s.logged(levelRaised), s.present()
	go func() {
		select {
		case <-raised:
		case <-s.ctx.Done():
			return
		}
		s.atRest(func() {
			for _, h := range hosts {
				if store.CheckVersion(h.dataDir(), old) == nil && !slices.Contains(s.forgetful, h) {
					s.errorf("the machine level has risen, but a program of level %d can still open the data of %s", old, h)
				}
			}
		})
	}()
}
