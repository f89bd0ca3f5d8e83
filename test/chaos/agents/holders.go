package agents

import (
	"cmp"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
)

// Values of Op.Loss, besides the reasons in a DISCONNECT.
const (
	closed    = "closed socket"
	abandoned = "abandoned socket"
)

// sharedKeyOverlap is how long a holder may still believe after a process with its key has resumed.
const sharedKeyOverlap = 5*time.Second + defaultLease

// grants holds the waits for one name, by token. Those that were in vain come first.
type grants []*Op

// checkHolders checks the times at which agents held one name, or were told to wait for it.
func (h *History) checkHolders(ops []*Op) {
	all := grants(slices.DeleteFunc(slices.Clone(ops), func(op *Op) bool { return op.Kind != grant }))
	slices.SortStableFunc(all, func(a, b *Op) int { return cmp.Compare(a.Token, b.Token) })

	for i, holder := range all {
		if holder.Token == 0 {
			continue
		}
		for distance, later := range all[i+1:] {
			resumed := h.checkSuccessor(all, holder, later)
			if resumed && distance == 0 {
				h.Counts[resumes]++
				h.Counts[resumes+" after "+holder.Loss]++
			}
		}
		h.checkWaits(all, holder)
	}
}

// checkSuccessor checks that a later grant has not come too early, and reports whether it can only
// have come by resuming.
func (h *History) checkSuccessor(all grants, holder, later *Op) (resumed bool) {
	overlap := max(holder.Return, later.Return) < min(holder.Until, later.Until)
	if !overlap && later.Return >= holder.Reserved {
		return false
	}

	passed := all.mayHavePassed(holder, later.Return, nil)
	switch {
	case overlap && passed && holder.Until <= later.Return+sharedKeyOverlap:
		h.Counts[sharedBeliefs]++
	case overlap:
		h.faultf("two holders: %+v and %+v", *holder, *later)
	case passed:
	case !holder.sharesKey(later):
		h.faultf("held within another's lease: %+v and %+v", *holder, *later)
	case holder.Loss == mqtt.AdministrativeAction.String():
		h.faultf("resumed although deposed: %+v and %+v", *holder, *later)
	default:
		return true
	}
	return false
}

// checkWaits checks that a holder that has returned within its lease was not told to wait.
func (h *History) checkWaits(all grants, holder *Op) {
	for _, op := range all {
		withinLease := op.Call > holder.Return && op.Queued != 0 && op.Queued < holder.Reserved
		if !withinLease || op.ClientID != holder.ClientID || all.mayHavePassed(holder, op.Queued, op) {
			continue
		}

		if op.Agent != holder.Agent {
			h.Counts[twinsQueued]++
		} else if holder.Resumable {
			h.faultf("not resumed: %+v and %+v", *holder, *op)
		}
	}
}

// mayHavePassed reports whether a holder's lease may have stopped protecting it by this time:
// either another process has used its key, or it has asked again and then given up the name.
// On a lone member, giving up and being told to wait can happen at the same virtual time.
func (all grants) mayHavePassed(holder *Op, by time.Duration, except *Op) bool {
	return slices.ContainsFunc(all, func(op *Op) bool {
		isLater := op.Token > holder.Token || op.Token == 0 && op.Until >= holder.Call
		switch {
		case !isLater || !holder.sharesKey(op):
			return false
		case op.Agent != holder.Agent:
			return op.Call <= by
		}
		return op != except && op.Call >= holder.Until && op.Loss == "" && op.Until <= by
	})
}

// sharesKey reports whether the cluster takes two grants for those of one process.
func (op *Op) sharesKey(other *Op) bool {
	return op.ResumeKey != "" && op.ResumeKey == other.ResumeKey && op.ClientID == other.ClientID
}
