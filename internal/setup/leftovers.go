package setup

import (
	"context"
	"net"
	"path"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/cluster/follower"
)

// warnOfLeftovers warns of the hosts that an earlier run has removed from the site, but that the
// cluster still admits. Such a host reads every message, and gets no more changes of permissions.
// It must be called before this run sets files aside.
func (s *site) warnOfLeftovers(ctx context.Context, c *cluster) {
	var removed []string
	invitees := map[string]string{} // for each invitation, the host that had it
	for _, name := range s.draft.list(removedDir) {
		hostName, file, _ := strings.Cut(name, "/")
		removed = append(removed, hostName)
		if !strings.HasPrefix(file, joinFile) { // earlier ones have a number
			continue
		}

		// A damaged file of a host that is gone must not fail the run, as it would through the draft.
		text, _ := readRegular(s.path(path.Join(removedDir, name)))
		if token, err := follower.ParseToken(strings.TrimSpace(string(text))); err == nil {
			invitees[token.Invitation().String()] = hostName
		}
	}

	s.warnOfLeftoverMembers(slices.Compact(removed), c)
	s.warnOfLeftoverInvitations(ctx, invitees, c)
}

func (s *site) warnOfLeftoverMembers(removed []string, c *cluster) {
	// A member stays until its successor has joined.
	if c.isUnfounded() || slices.ContainsFunc(s.record.Hosts, func(h *host) bool { return h.Stage == stageJoining }) {
		return
	}

	for _, name := range removed {
		id, err := canonicalName(name)
		if err != nil || s.record.find(id) != nil {
			continue
		}
		for _, m := range c.members {
			if at, _, _ := net.SplitHostPort(m.Address); at == id {
				s.warnf("%s has left the site, but is still a member; run foxmq members remove %d%s",
					name, m.Node, c.adminFlag())
			}
		}
	}
}

func (s *site) warnOfLeftoverInvitations(ctx context.Context, invitees map[string]string, c *cluster) {
	// The operator may have put a token back.
	for _, h := range s.record.Hosts {
		if token, err := follower.ParseToken(s.readSecret(h.file(joinFile))); err == nil {
			delete(invitees, token.Invitation().String())
		}
	}
	if len(invitees) == 0 {
		return
	}

	known, _ := c.invitations(ctx)
	for _, id := range known {
		if name, found := invitees[id]; found {
			s.warnf("the invitation that %s had is still valid; run foxmq invite revoke %s", name, id)
		}
	}
}
