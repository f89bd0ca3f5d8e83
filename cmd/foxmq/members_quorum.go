package main

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// quorumForecast predicts whether a change of members keeps the quorum, given which members are
// active now. Its slices hold member numbers.
type quorumForecast struct {
	next *membership.List

	missing, unresponsive []int // current members that are not active: not connected, or connected but lagging
	leaving               []int // active members that are not in the next list
	blocking              []int // leaving members that must stop before a new member can start at the same address

	// How many more members can stop before the current list loses its quorum; negative if it
	// is lost.
	spare int

	available int // how many members of the next list can run without any current member stopping

	// A member approved the change and then became inactive; its approval still counts for the
	// next list.
	staleApproval bool
}

// newQuorumForecast assesses a change from one node's view of the members.
func newQuorumForecast(present, next *membership.List, seen *admin.MemberList) *quorumForecast {
	o := &quorumForecast{next: next, spare: -present.Size().Quorum()}
	newcomers := next.Without(present)
	proposal, _ := seen.List.Proposal(next.ID())
	for _, m := range present.Members {
		state := container.Find(seen.Members, func(s admin.Member) bool { return s.Node == m.Number })
		stays := next.Find(m.Key) >= 0
		switch {
		case !state.Connected:
			o.missing = append(o.missing, m.Number)
		case state.Unresponsive:
			o.unresponsive = append(o.unresponsive, m.Number)
		case stays:
			o.available++
		default:
			o.leaving = append(o.leaving, m.Number)
			if slices.ContainsFunc(newcomers, func(n membership.Member) bool { return n.Addr == m.Addr }) {
				o.blocking = append(o.blocking, m.Number)
			}
		}
		if state.Connected && !state.Unresponsive {
			o.spare++
		} else if stays && slices.Contains(proposal.Approved, m.Number) {
			o.staleApproval = true
		}
	}

	// The next list may take effect before more new members run, so count only those that
	// are ready.
	if o.staleApproval {
		o.available, o.blocking = o.available+len(proposal.Ready), nil
	} else {
		o.available += len(newcomers) - len(o.blocking)
	}
	return o
}

// mustStop returns how many members must stop and free their addresses for newcomers before the
// next list has a quorum.
func (o *quorumForecast) mustStop() int { return max(0, o.next.Size().Quorum()-o.available) }

// absences returns one line for the missing members and one for the unresponsive ones, if there
// are any.
func (o *quorumForecast) absences() (sentences []string) {
	if len(o.missing) > 0 {
		sentences = append(sentences, "missing: "+membership.Name(o.missing))
	}
	if len(o.unresponsive) > 0 {
		sentences = append(sentences, "connected, but unresponsive: "+membership.Name(o.unresponsive))
	}
	return sentences
}

// refusal returns why the change cannot be made without losing the quorum, or nil.
func (o *quorumForecast) refusal() error {
	mayStop := min(o.spare, len(o.blocking))
	if o.mustStop() <= mayStop {
		return nil
	}
	if o.spare < 0 {
		return hint.With(errors.New(strings.Join(
			append([]string{"the cluster has no quorum, so it can approve nothing"}, o.absences()...), "\n",
		)),
			"bring members back; if they are gone for good, see foxmq members recover --help")
	}
	why := append([]string{
		fmt.Sprintf("this change would lose the quorum: list %d needs %d members, and only %d can run",
			o.next.Number, o.next.Size().Quorum(), o.available+mayStop),
	}, o.absences()...)
	var remedies []string
	if absent := slices.Concat(o.missing, o.unresponsive); len(absent) > 0 {
		remedies = append(remedies, "first bring back or replace "+membership.Name(absent))
	}
	if o.staleApproval {
		why = append(why, "the approval of an inactive member would make the list take effect too early")
		remedies = append(remedies, "start the newcomers, if there are any, before further members approve")
	}
	if len(o.blocking) > 0 {
		why = append(why,
			fmt.Sprintf("%s cannot stop before a newcomer has caught up, which would need the same address",
				membership.Name(o.blocking)))
		remedies = append(remedies,
			fmt.Sprintf("run the newcomer at another address: foxmq members replace %d=HOST:PORT", o.blocking[0]))
	}
	return hint.With(errors.New(strings.Join(why, "\n")), "%s", strings.Join(remedies, "; or "))
}

// writeCaution prints which old members must keep running or must stop. Call it before printing how
// to start the new members.
func (o *quorumForecast) writeCaution(w io.Writer) {
	switch {
	case o.mustStop() > 0 && o.refusal() == nil:
		fmt.Fprintf(w, "once enough members have approved, stop %d of %s, and no more, to make way for newcomers\n",
			o.mustStop(), membership.Name(o.blocking))
		fmt.Fprintf(w, "keep the others running, and overwrite no old key before list %d is in force\n", o.next.Number)
	case len(o.leaving) > 0:
		fmt.Fprintf(w, "keep the old %s running, with all files as they are: a member that leaves stops by itself\n",
			membership.Name(o.leaving))
		if len(o.blocking) > 0 {
			fmt.Fprintln(w, "only after that, copy files to its machine and start the newcomer there")
		}
	}
}
