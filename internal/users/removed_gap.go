package users

import (
	"errors"

	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// These suffixes name empty files beside RosterFile, with which a gap outlasts a restart.
const (
	partialSuffix  = ".partial"  // the members have not answered yet
	newcomerSuffix = ".newcomer" // the members that admit this node have not answered yet
	wipedSuffix    = ".wiped"    // the node has started without any data
)

// rosterGap is a special reason why a Roster may lack users. With the last three, logins do not wait,
// and Store.FetchOverdueRoster keeps asking.
type rosterGap int32

const (
	noGap        rosterGap = iota
	gapWiped               // see Store.MarkWiped
	gapNewcomer            // see Store.MarkNewcomer
	gapAdmitting           // the node has gone on without the members that admitted it
	gapPresent             // the node has gone on without the present members
	gapStopped             // see Store.IsRefreshing
)

func (r *Roster) gap() rosterGap     { return rosterGap(r.storedGap.Load()) }
func (r *Roster) setGap(g rosterGap) { r.storedGap.Store(int32(g)) }

// readGap returns the gap of a roster that was read from path. It is never gapPresent, which leaves
// the file incomplete instead.
func (r *Roster) readGap(path string, complete bool) rosterGap {
	newcomer := files.Exists(path + newcomerSuffix)
	switch {
	case newcomer && complete:
		return gapAdmitting
	case newcomer:
		return gapNewcomer
	case complete:
		return gapStopped
	case r.HasRemoved(): // an operator may have copied the file here
		return noGap
	case files.Exists(path + wipedSuffix):
		return gapWiped
	}
	return noGap
}

func writeGap(path string, g rosterGap) error {
	return errors.Join(
		setMark(path+newcomerSuffix, g == gapNewcomer || g == gapAdmitting),
		setMark(path+wipedSuffix, g == gapWiped),
	)
}

// MarkWiped notes that this node has started without any data. Until CompleteRoster is done, its
// pages then say nothing against a removed user. A complete roster is not marked, nor a newcomer's.
func (s *Store) MarkWiped() {
	if s.roster.gap() == noGap {
		s.mark(gapWiped)
	}
}

// MarkNewcomer notes that this node is joining the cluster. The members that admit it may be too few
// to convince the next list, so CompleteRoster then asks them first. A complete roster is not marked.
func (s *Store) MarkNewcomer() { s.mark(gapNewcomer) }

func (s *Store) mark(g rosterGap) {
	if !pace.Closed(s.roster.complete) {
		s.roster.setGap(g)
		s.saveRoster()
	}
}

// IsNewcomer reports whether the roster still lacks the removed users of the members that admit this node.
func (s *Store) IsNewcomer() bool { return s.roster.gap() == gapNewcomer }

// IsRefreshing reports whether this node has started with a complete roster, and not yet heard from the
// members. Its files never had the users that were added and removed while it was stopped. Logins do not
// wait for these, since the node must also serve without the members.
func (s *Store) IsRefreshing() bool { return s.roster.gap() == gapStopped }
