package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// outlook is what a change can count on, given who takes part in the cluster now. Members are named by their numbers.
type outlook struct {
	next *membership.List

	missing, unresponsive []int // present members that take no part
	leaving               []int // members that take part, and are not in the next list
	inTheWay              []int // those of them whose address a newcomer takes: it can start only when they have stopped
	spare                 int   // how many members can stop while the present list keeps its quorum; negative: it has none

	able  int  // members of the next list that can run while no present member stops
	stale bool // a member that has approved takes no part any more, and its approval counts as if it did
}

// newOutlook returns the outlook of a change, by what a node sees.
func newOutlook(present, next *membership.List, seen *admin.MemberList) *outlook {
	o := &outlook{next: next, spare: -present.Size().Quorum()}
	newcomers := next.Without(present)
	proposal, _ := seen.List.Proposal(next.ID())
	for _, m := range present.Members {
		var state admin.Member
		if i := slices.IndexFunc(seen.Members, func(s admin.Member) bool { return s.Node == m.Number }); i >= 0 {
			state = seen.Members[i]
		}
		stays := next.Find(m.Key) >= 0
		switch {
		case !state.Connected:
			o.missing = append(o.missing, m.Number)
		case state.Unresponsive:
			o.unresponsive = append(o.unresponsive, m.Number)
		case stays:
			o.able++
		default:
			o.leaving = append(o.leaving, m.Number)
			if slices.ContainsFunc(newcomers, func(n membership.Member) bool { return n.Addr == m.Addr }) {
				o.inTheWay = append(o.inTheWay, m.Number)
			}
		}
		if state.Connected && !state.Unresponsive {
			o.spare++
		} else if stays && slices.Contains(proposal.Approved, m.Number) {
			o.stale = true
		}
	}
	if o.stale { // the list may come into force before any further newcomer runs
		o.able, o.inTheWay = o.able+len(proposal.Ready), nil
	} else {
		o.able += len(newcomers) - len(o.inTheWay)
	}
	return o
}

// mustStop returns how many members must make way for newcomers before the next list has a quorum.
func (o *outlook) mustStop() int { return max(0, o.next.Size().Quorum()-o.able) }

// absences returns a sentence for each way in which members take no part.
func (o *outlook) absences() (sentences []string) {
	if len(o.missing) > 0 {
		sentences = append(sentences, "missing: "+membership.Name(o.missing))
	}
	if len(o.unresponsive) > 0 {
		sentences = append(sentences, "connected, but unresponsive: "+membership.Name(o.unresponsive))
	}
	return sentences
}

// refusal returns why the change cannot be made without losing the quorum, or nil.
func (o *outlook) refusal() error {
	mayStop := min(o.spare, len(o.inTheWay))
	if o.mustStop() <= mayStop {
		return nil
	}
	if o.spare < 0 {
		return hint.With(errors.New(strings.Join(append([]string{"the cluster has no quorum, so it can approve nothing"}, o.absences()...), "\n")),
			"bring members back; if they are gone for good, see foxmq members recover --help")
	}
	why := append([]string{fmt.Sprintf("this change would lose the quorum: list %d needs %d members, and only %d can run",
		o.next.Number, o.next.Size().Quorum(), o.able+mayStop)}, o.absences()...)
	var remedies []string
	if absent := slices.Concat(o.missing, o.unresponsive); len(absent) > 0 {
		remedies = append(remedies, "first bring back or replace "+membership.Name(absent))
	}
	if o.stale {
		why = append(why, "the approval of a member that takes no part would bring the list into force too early")
		remedies = append(remedies, "start the newcomers, if there are any, before further members approve")
	}
	if len(o.inTheWay) > 0 {
		why = append(why, fmt.Sprintf("%s cannot stop before a newcomer has caught up, which would need the same address", membership.Name(o.inTheWay)))
		remedies = append(remedies, fmt.Sprintf("run the newcomer at another address: foxmq members replace %d=HOST:PORT", o.inTheWay[0]))
	}
	return hint.With(errors.New(strings.Join(why, "\n")), "%s", strings.Join(remedies, "; or "))
}

// writeCaution says which members and keys are still needed. It goes before the steps that start newcomers.
func (o *outlook) writeCaution(w io.Writer) {
	switch {
	case o.mustStop() > 0 && o.refusal() == nil:
		fmt.Fprintf(w, "once enough members have approved, stop %d of %s, and no more, to make way for newcomers\n", o.mustStop(), membership.Name(o.inTheWay))
		fmt.Fprintf(w, "keep the others running, and overwrite no old key before list %d is in force\n", o.next.Number)
	case len(o.leaving) > 0:
		fmt.Fprintf(w, "keep the old %s running, with all files as they are: a member that leaves stops by itself\n", membership.Name(o.leaving))
		if len(o.inTheWay) > 0 {
			fmt.Fprintln(w, "only after that, copy files to its machine and start the newcomer there")
		}
	}
}
