package admission

import (
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/record"
	"github.com/foxmq/foxmq/internal/util/container"
)

// MaxInvitations is how many invitations can be valid at one time. At least as many ended ones are
// remembered, so that a late joiner learns what is wrong with its token.
const MaxInvitations = 1024

// mostInvitations bounds all invitations: valid ones, remembered ones, and those of followers.
const mostInvitations = 2*MaxInvitations + MaxFollowers

// Invitation is what the cluster knows of a token.
type Invitation struct {
	Key     follower.Key
	Cluster event.Domain
	Index   uint64 // of its Invite
	Member  int    // the member that submitted that

	// Consensus times in ns. Unlike a session, a token also ages while the cluster is down.
	Created int64
	Until   int64 // 0: it does not expire

	Revoked   bool
	Followers int // how many followers in the table have joined with it
}

// invitation is an Invitation in the state.
type invitation struct {
	record.State
	Invitation
	fingerprint trust.Fingerprint // of its key
}

// Valid reports whether followers can join with the invitation at a consensus time.
func (v *Invitation) Valid(now int64) bool { return !v.Revoked && (v.Until == 0 || now < v.Until) }

// Admits returns the outcome of an Admit if the table has room. The argument known says whether the
// joiner is a follower already. Only a holder of the token learns how the invitation has ended.
func (v *Invitation) Admits(p *follower.Proof, known bool, now int64) effect.Outcome {
	switch {
	case !p.Verify(v.Cluster):
		return effect.Unknown
	case known:
		return effect.Repeated
	case v.Revoked:
		return effect.Refused
	case !v.Valid(now):
		return effect.Stale
	}
	return effect.Applied
}

// Invite executes an Invite.
func (all *Table) Invite(c *command.Invite, res *effect.Result) effect.Outcome {
	if all.invited[c.Key] != nil {
		return effect.Repeated
	}

	all.CountSearch()
	now := all.step.SteadyTime()
	if container.Count(all.invitations, func(v *invitation) bool { return v.Valid(now) }) >= MaxInvitations {
		return effect.Full
	}
	if !all.host.SettingFits(all.CountedBytes(), limit.InvitationMemory) {
		return effect.Full
	}
	all.forgetInvitation(now)

	v := Invitation{Key: c.Key, Cluster: c.Cluster, Index: all.step.Index, Member: res.Node, Created: now}
	if c.Seconds > 0 {
		v.Until = command.After(now, c.Seconds)
	}
	all.add(&invitation{Invitation: v})
	return effect.Applied
}

func (all *Table) add(v *invitation) {
	v.fingerprint = trust.FingerprintOf(v.Key[:])
	all.invitations = append(all.invitations, v)
	all.invited[v.Key] = v
	all.touch(v)
}

// forgetInvitation forgets the oldest ended invitation if there are too many. One that has
// followers stays, since it may yet be revoked.
func (all *Table) forgetInvitation(now int64) {
	unused := func(v *invitation) bool { return !v.Valid(now) && v.Followers == 0 }
	if container.Count(all.invitations, unused) <= MaxInvitations {
		return
	}

	i := slices.IndexFunc(all.invitations, unused)
	delete(all.invited, all.invitations[i].Key)
	all.drop(all.invitations[i])
	all.invitations = slices.Delete(all.invitations, i, i+1)
}

// Revoke executes a Revoke.
func (all *Table) Revoke(c *command.Revoke, res *effect.Result) effect.Outcome {
	v := all.invited[c.Invitation]
	switch {
	case v == nil:
		return effect.Unknown
	case v.Revoked:
		return effect.Repeated
	}

	v.Revoked = true
	all.touch(v)

	all.CountSearch()
	all.host.Expel(v.Key, res)
	return effect.Applied
}

// MayHaveFollowers reports whether an invitation exists and is not revoked.
func (all *Table) MayHaveFollowers(invitation follower.Key) bool {
	v := all.invited[invitation]
	return v != nil && !v.Revoked
}

// AddFollowers counts a follower that joins with an invitation (sign 1), or leaves (sign -1). An
// invitation is kept while it has any.
func (all *Table) AddFollowers(invitation follower.Key, sign int) {
	all.invited[invitation].Followers += sign
}

// IsValid reports whether a follower could join again with its invitation.
func (all *Table) IsValid(invitation follower.Key) bool {
	return all.invited[invitation].Valid(all.step.SteadyTime())
}

// Fingerprint returns what trust.toml calls a follower's invitation.
func (all *Table) Fingerprint(invitation follower.Key) trust.Fingerprint {
	return all.invited[invitation].fingerprint
}

// Invitations returns a copy of the invitations, oldest first.
func (all *Table) Invitations() []Invitation {
	return container.Map(all.invitations, func(v *invitation) Invitation { return v.Invitation })
}
