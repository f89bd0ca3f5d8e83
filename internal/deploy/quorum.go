package deploy

import (
	"fmt"
	"slices"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/setup"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// hasQuorum reports whether the cluster orders messages, or may do so unseen.
func hasQuorum(members []*host) bool {
	return slices.ContainsFunc(members, func(m *host) bool {
		return m.node.Orders || m.node.Running && len(m.node.Members) == 0
	})
}

// clusterSize returns how many members the site has.
func (r *run) clusterSize() int {
	return container.Count(r.site.Hosts, func(d *setup.Delivery) bool { return d.Member })
}

// checkQuorum fails if the cluster would stop while a host restarts. While planning, it expects the
// members that come first to be ready by then.
func (r *run) checkQuorum(h *host, planning bool) error {
	members := r.members()
	list := h.node.Members
	if !h.Member || len(list) > 0 && !slices.Contains(list, h.node.Number) || !hasQuorum(members) {
		return nil
	}

	// The nodes that answer speak for themselves.
	var known []int
	var voters, stopped, unnumbered int
	size := len(list)
	for _, m := range members {
		n := &m.node
		counts := slices.Contains(n.Members, n.Number)
		switch {
		case counts:
			known = append(known, n.Number)
		case !n.Running:
			stopped++
			counts = m.leftOut == nil
		case len(n.Members) == 0 && !n.Silent: // it has refused the token
			unnumbered++
			counts = true
		}

		returns := planning && (m.action >= restart || m.files.Restarted)
		if m != h && counts && (n.Votes || returns) {
			voters++
		}
		if len(list) == 0 {
			size = max(size, len(n.Members))
		}
	}
	if size == 0 { // no node has told
		size = r.clusterSize()
	}

	// The others count if this node sees them. It may not have noticed yet that one has stopped.
	seen := 0
	for _, number := range h.node.Peers {
		if slices.Contains(list, number) && !slices.Contains(known, number) {
			seen++
		}
	}
	voters += max(0, min(seen, size-len(known)-stopped)-unnumbered)

	needed := event.Members(size).Quorum()
	if voters >= needed {
		return nil
	}
	err := fmt.Errorf("a restart would cost the quorum: it takes %d of %d members, and %d would be ready",
		needed, size, voters)
	switch {
	case needed == size:
		return hint.With(err, "add --allow-outage; only four or more members go on while one restarts")
	case len(list) == 0 && len(r.Only) > 0:
		return hint.With(err, "it does not tell whom it sees; name no hosts to ask all, or add --allow-outage")
	}
	return hint.With(err, "bring the other members back, or add --allow-outage; "+
		"to deploy only what needs no restart, such as a permission, undo the rest in the site for now")
}
