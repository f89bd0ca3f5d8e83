package consensus

import (
	"bytes"
	"cmp"
	"slices"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// Tips returns the creator's events in the window that have no linked self-child, sorted by
// sequence number, then ID.
func (e *Engine) Tips(creator int) (tips []event.Tip) {
	for _, ev := range e.window {
		if ev.Creator != creator {
			continue
		}
		if claim := ev.SelfParent(); claim != nil && e.parent(ev, claim).event != nil {
			tips = slices.DeleteFunc(tips, func(t event.Tip) bool { return t.ID == claim.ID })
		}
		tips = append(tips, event.Tip{Creator: creator, Seq: ev.Seq, ID: ev.ID()})
	}
	slices.SortFunc(tips, func(a, b event.Tip) int {
		return cmp.Or(cmp.Compare(a.Seq, b.Seq), bytes.Compare(a.ID[:], b.ID[:]))
	})
	return tips
}

// Branches returns the number of a creator's tips. It is more than one if the creator forked.
func (e *Engine) Branches(creator int) int { return len(e.Tips(creator)) }
