// Package admission owns the invitations, decides who may join as a follower, and remembers why
// former followers have left. An admitted follower is a node with sessions and a budget, and so
// belongs to package replica.
package admission

import (
	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/record"
	"github.com/foxmq/foxmq/internal/replica/step"
)

// MaxFollowers bounds the admitted followers, dead or alive. It is part of the machine level.
const MaxFollowers = 4096

// Host is what admission needs from the state machine, which has the followers themselves.
type Host interface {
	// SettingFits reports whether settings may grow from used by more counted bytes.
	SettingFits(used, more int64) bool
	// Followers returns how many followers are admitted.
	Followers() int
	// Expel removes the followers that have joined with an invitation.
	Expel(invitation follower.Key, res *effect.Result)
	// AdmissionChanged says that earlier results of Invitations and Former are out of date.
	AdmissionChanged()
}

// Table holds the invitations and the former followers.
type Table struct {
	step *step.Step
	host Host

	invitations []*invitation // oldest first
	invited     map[follower.Key]*invitation

	former     []*formerFollower // the latest MaxFollowers, oldest first
	lastFormer uint64            // the last formerFollower.serial
}

// New returns an empty table.
func New(s *step.Step, host Host) Table {
	return Table{step: s, host: host, invited: map[follower.Key]*invitation{}}
}

// Check returns the outcome of an Admit if there is room. The argument known says whether the joiner
// is a follower already.
func (all *Table) Check(p *follower.Proof, known bool) effect.Outcome {
	v := all.invited[p.Invitation]
	if v == nil {
		return effect.Unknown
	}
	return v.Admits(p, known, all.step.SteadyTime())
}

// AdmitError returns nil if the joiner is a follower after an Admit with this outcome, and otherwise
// a follower.Refusal.
func AdmitError(outcome effect.Outcome) error {
	switch outcome {
	case effect.Applied, effect.Repeated:
		return nil
	case effect.Stale:
		return follower.ErrExpired
	case effect.Refused:
		return follower.ErrRevoked
	case effect.Full:
		return follower.ErrTableFull
	}
	return follower.ErrWrongToken
}

// HasRoom reports whether the limit and the memory allow one more follower.
func (all *Table) HasRoom() bool {
	return all.host.Followers() < MaxFollowers && all.host.SettingFits(all.CountedBytes(), limit.FollowerMemory)
}

// CountedBytes returns what the table and the admitted followers count towards the memory bound.
func (all *Table) CountedBytes() int64 {
	own := len(all.invitations)*limit.InvitationMemory + len(all.former)*limit.FormerMemory
	return int64(own + all.host.Followers()*limit.FollowerMemory)
}

// CountSearch counts a command that goes through the table and all followers, about twice.
func (all *Table) CountSearch() {
	all.step.Meter.Count(all.host.Followers()+len(all.invitations)+len(all.former), 2*limit.StepPrice)
}

func (all *Table) touch(r record.Record) {
	all.step.Meter.Count(1, limit.RecordPrice)
	all.step.Changes.Touch(r)
	all.host.AdmissionChanged()
}

func (all *Table) drop(r record.Record) {
	all.touch(r)
	all.step.Changes.Drop(r)
}
