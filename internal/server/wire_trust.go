package server

import (
	"context"
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/status"
	"github.com/foxmq/foxmq/internal/cluster/access"
	"github.com/foxmq/foxmq/internal/cluster/identity"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/node/trustvote"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// newVoter returns this node's part in the vote on trust.toml. The node must exist.
func (i *Instance) newVoter() *trustvote.Voter {
	c := i.config.Trust
	c.Host = i.node
	c.Self = i.id.Self
	c.DataDir = i.id.DataDir
	c.Log = i.log.Named("trust")
	if !i.id.Follower {
		c.Path = filepath.Join(i.config.Dir, config.TrustFile)
	}
	return trustvote.New(c)
}

// refusal returns why this node admits no client although it takes part in the cluster, or "".
func (i *Instance) refusal(embedded bool) string {
	if why := i.voter.Refusal(); why != "" || embedded {
		return why
	}
	return i.accessState().Refusal
}

// onlyOnAdministrators returns nil unless trust.toml keeps this node from taking operators'
// commands. The error names a member to ask instead.
func (i *Instance) onlyOnAdministrators() error {
	t := i.node.Trust()
	if t.IsAdministrator(i.Number()) {
		return nil
	}

	// Prefer one that is known to run.
	links := i.memberLinks()
	for _, m := range i.id.Locate(i.node.Node().List().Members) {
		connected := slices.ContainsFunc(links, func(l access.Link) bool { return l.Member == m.Number })
		if named := t.Node(m.Number); named.Administrator && connected {
			host, _, _ := net.SplitHostPort(m.Addr)
			return fmt.Errorf("%w; ask one, such as %s (node %d on %s)",
				replica.ErrNotAdministrator, named.Name, m.Number, host)
		}
	}
	return t.NotAdministrator()
}

// isRestrictedHost reports whether a host has a member, but no administrator.
func (i *Instance) isRestrictedHost(host string) bool {
	hasMember := false
	for _, m := range i.id.Locate(i.node.Node().List().Members) {
		if own, _, _ := net.SplitHostPort(m.Addr); !strings.EqualFold(own, host) {
			continue
		}
		if i.node.Trust().IsAdministrator(m.Number) {
			return false
		}
		hasMember = true
	}
	return hasMember
}

// newKeySearch returns the search for other members' keys on this node. They matter only while there
// are rules.
func (i *Instance) newKeySearch() *identity.KeySearch {
	return &identity.KeySearch{
		ID:      i.id,
		Dir:     i.config.Dir,
		Members: func() []membership.Member { return i.node.Node().List().Members },
		Wanted:  func() bool { return i.node.Trust().Enforced() },
	}
}

// trustFacts never waits, since it is part of the status.
func (i *Instance) trustFacts() status.Trust {
	caughtUp := pace.Closed(i.node.CaughtUp()) // first, so that the report is no older
	t := status.Trust{Report: i.voter.Report(), Outdated: !caughtUp}
	if !t.Restricts() {
		return t
	}

	for _, r := range i.broker.TrustRefusals() {
		t.Refusals = append(t.Refusals, admin.TrustRefusal(r))
	}
	t.OwnAuthority = i.listeners.Served().OwnAuthority
	t.OthersKeys = i.othersKeys.Found()
	if !i.id.Follower {
		t.Invitations = i.node.Invitations()
	}
	return t
}

// trustReport returns this node's own part of the answer to GET /v1/trust.
func (i *Instance) trustReport(ctx context.Context) (admin.Trust, error) {
	report, err := i.voter.FreshReport(ctx)
	if report.Restricts() {
		i.othersKeys.Refresh()
	}

	s := i.monitor.Status()
	return admin.Trust{
		Report:   report,
		Refusals: append([]admin.TrustRefusal{}, s.Trust.Refusals...),
		Warnings: s.TrustWarnings(),
		TLS:      i.listeners.Served(),
	}, err
}
