package lives

import (
	"fmt"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/epoch"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/store"
)

// The checks in this file read the nodes' data directories. They guard rules whose violation harms
// clients only together with a liar or with a fault at one exact moment.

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

// epoch returns the number of the epoch that the node has reached.
func (h *host) epoch() (number int) {
	h.life.atRest(func() { number = len(h.notes().Links) })
	return number
}

// checkDomains checks that no two epochs have one domain. Otherwise the events of the first would
// be valid in the second.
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

// afterLogged calls check at rest when a line with the text is next logged.
func (l *life) afterLogged(text string, check func()) {
	logged := l.logged(text)
	go func() {
		select {
		case <-logged:
			l.atRest(check)
		case <-l.ctx.Done():
		}
	}()
}

// watchHandOver checks that a removed member, if it has the state with which the next list begins,
// stops only after a supermajority of that list has entered the new epoch. The storm's faults must
// have been drawn.
func (s *storm) watchHandOver(leaving *host, next []*host) {
	s.afterLogged(leaving.name+" has ended", func() {
		own := leaving.notes()
		entered := slices.DeleteFunc(slices.Clone(next), func(h *host) bool {
			return len(h.notes().Links) < len(own.Links) && !slices.Contains(s.forgetful, h)
		})
		if leaving.removed.Load() && !own.Behind && len(entered) < event.Members(len(next)).Quorum() {
			s.errorf("%s has stopped although only %v of %v have the new list", leaving, entered, next)
		}
	})
}

// watchRise checks that the old program can no longer open any member's data when the first node
// rises above its level. The storm's faults must have been drawn.
func (s *storm) watchRise(old uint64) {
	line := fmt.Sprint(raisedTo, level.Highest) // a wiped node also logs the earlier rise again
	s.afterLogged(line, func() {
		for _, h := range s.present() {
			if store.CheckVersion(h.dataDir(), old) == nil && !slices.Contains(s.forgetful, h) {
				s.errorf("the machine level has risen, but a program of level %d can still open the data of %s", old, h)
			}
		}
	})
}
