package setup

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/util/hint"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// inviteEvery is the pause before the members are asked again for an invitation.
const inviteEvery = 250 * time.Millisecond

// planFollowers gives each named follower an invitation of its own, so that it can be revoked alone.
func (s *site) planFollowers(ctx context.Context, named []*host, c *cluster) error {
	var uninvited []*host
	for _, h := range s.record.Hosts {
		name := h.file(joinFile)
		token, err := follower.ParseToken(s.readSecret(name))
		s.draft.protect(name)

		switch isNamed := slices.Contains(named, h); {
		case h.isMember() || h.Existing:
		case err == nil && isNamed && c.lacksInvitation(ctx, token.Invitation().String()):
			s.warnf("the cluster does not have the invitation of %s; --follower %[1]s --remove %[1]s makes another",
				h.Name)
		case err == nil && isNamed:
			s.notef("%s keeps invitation %s; for another, remove %s", h.Name, token.Invitation(), s.path(name))
		case err == nil:
		case s.draft.has(name):
			return hint.With(fmt.Errorf("%s: %w", s.path(name), err),
				"restore that file, or remove it and invite again: --follower %s", h.Name)
		case isNamed:
			uninvited = append(uninvited, h)
		case slices.Contains(s.renewal.Uninvited, h.Name): // the restore invites it later
		default:
			s.warnf("%s is missing; --follower %s makes another invitation", s.path(name), h.Name)
		}
	}
	return s.inviteAll(ctx, uninvited, c)
}

// explainRevocations reports how to end the invitations of the followers that leave.
func (s *site) explainRevocations(ctx context.Context, removed []*host, c *cluster) {
	for _, h := range removed {
		if h.invitation != "" && !c.lacksInvitation(ctx, h.invitation) {
			s.step("End the invitation that "+h.Name+" had:", "foxmq invite revoke "+h.invitation)
		}
	}
}

// lacksInvitation reports whether members run, and none of them has an invitation, as after a recovery.
func (c *cluster) lacksInvitation(ctx context.Context, id string) bool {
	known, complete := c.invitations(ctx)
	return complete && !slices.Contains(known, id)
}

// invitations returns the sorted IDs of the invitations that any running member has. The list is
// complete if members run, and all of them have answered.
func (c *cluster) invitations(ctx context.Context) (ids []string, complete bool) {
	ctx, cancel := context.WithTimeout(ctx, surveyTimeout)
	defer cancel()

	members := c.running()
	complete = len(members) > 0
	for _, a := range members {
		var list admin.InvitationList
		raw, err := a.node.Invitations(ctx)
		if err == nil {
			list, err = raw.Decode()
		}

		complete = complete && err == nil
		for _, invitation := range list.Invitations {
			ids = append(ids, invitation.ID)
		}
	}

	slices.Sort(ids)
	return slices.Compact(ids), complete
}

func (s *site) inviteAll(ctx context.Context, hosts []*host, c *cluster) error {
	members := slices.DeleteFunc(c.running(), func(a *answer) bool { return a.host.removed || !c.hasKey(a.ownKey()) })
	if len(hosts) > 0 && len(members) == 0 {
		return c.silence("invite followers")
	}

	// Any other member might answer with a token of its own, which would then get the follower's name.
	members = slices.DeleteFunc(members, func(a *answer) bool { return !s.administers(a.host) })
	if len(hosts) > 0 && len(members) == 0 {
		return s.errNoAdministrator()
	}

	var made []string
	for _, h := range hosts {
		invited, err := s.invite(ctx, members)
		if err == nil {
			made = append(made, invited.ID)
			err = s.nameInvited(h, invited.Token)
		}
		if err != nil {
			withdraw(ctx, members[0].node, made)
			return hint.With(fmt.Errorf("invite %s: %w", h.Name, err),
				"foxmq status shows what the cluster waits for; the site was not changed")
		}

		s.draft.write(h.file(joinFile), []byte(invited.Token+"\n"), secretMode)
		s.notef("invited %s until you revoke invitation %s", h.Name, invited.ID)
	}
	return nil
}

// invite asks the members in turn, and moves the one that succeeds to the front. It keeps trying,
// because a new cluster is ready shortly before its machine level allows followers.
func (s *site) invite(ctx context.Context, members []*answer) (admin.Invited, error) {
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()

	var failure error
	for {
		again := false
		for i, a := range members {
			invited, err := a.node.Invite(ctx, 0)
			if err == nil {
				members[0], members[i] = members[i], members[0]
				return invited, nil
			}

			again = again || mayPass(err)
			if failure == nil || ctx.Err() == nil { // a member's reason says more than the timeout
				failure = err
			}
		}
		if !again || !pace.Sleep(ctx, inviteEvery) {
			return admin.Invited{}, failure
		}
	}
}

// mayPass reports whether a request that has failed may succeed later.
func mayPass(err error) bool {
	refused, ok := errors.AsType[*admin.Error](err)
	return !ok || refused.Code == "LEVEL_TOO_LOW" || refused.Status >= http.StatusInternalServerError
}

// withdraw revokes the invitations of a failed run. One that stays admits nobody, as its token is lost.
func withdraw(ctx context.Context, member Node, ids []string) {
	for _, id := range ids {
		if _, err := member.Revoke(ctx, id); err != nil {
			return
		}
	}
}
