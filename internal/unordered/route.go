package unordered

import (
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/foxmq/foxmq/internal/cluster/follower"
)

// node is what this node knows of another one.
type node struct {
	interest
	origin origin

	key         follower.Key
	admitted    bool   // it is in the cluster, and trust.toml does not shut it out
	incarnation uint64 // that which its interest belongs to
	route       *route // nil if there is none
	lookup      uint64 // the latest of index.lookups that has found it

	// The link that announces its interest, and the number of this node's request for that.
	source *link
	ticket uint64

	// outdated has the IDs of the entries that a new announcement of all entries has not repeated yet.
	outdated map[uint64]struct{}

	entryBytes int // the memory of its entries
	omitted    omissions
}

// route is the way to one incarnation of a node.
type route struct {
	destination
	link  *link
	ended atomic.Bool // what waits for this route must not be sent, since later messages take another
}

func (r *route) isDirect() bool { return r.node == r.link.number }

// Unreachable returns the living nodes that this node has no route to, ascending. It returns none
// while the list is empty or the mesh is not Ready.
func (m *Mesh) Unreachable() []int {
	if m.List().Empty() || !m.Ready() {
		return nil
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.DeleteFunc(m.livingPeers(), func(number int) bool {
		n := m.nodes[number]
		return n != nil && n.route != nil
	})
}

func (m *Mesh) livingPeers() []int {
	return slices.DeleteFunc(slices.Clone(m.cfg.Cluster.Living()), func(number int) bool {
		return number == m.cfg.Self || m.isShutOut(number)
	})
}

func (m *Mesh) isShutOut(number int) bool {
	t := m.cfg.Cluster.Trust()
	return t.Enforced() && t.Node(number).Name == ""
}

// followTrust applies a change of the rules or the nodes without waiting for the next tick.
func (m *Mesh) followTrust() {
	if m.cfg.Cluster.Trust() == m.trust.Load() {
		return
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	if m.cfg.Cluster.Trust() != m.trust.Load() {
		m.refresh()
	}
}

// refresh reads the Cluster again, and updates all routes.
func (m *Mesh) refresh() {
	t := m.cfg.Cluster.Trust()
	newRules := m.trust.Swap(t).Rules() != t.Rules()
	m.feeder = m.cfg.Cluster.Feeder()

	for _, n := range m.nodes {
		m.admit(n)
	}
	for _, l := range m.links {
		m.node(l.number)
		for number := range l.reaches {
			m.node(number)
		}
	}

	for _, n := range m.nodes {
		m.reroute(n)
		if newRules {
			m.reindex(n)
		}
	}
}

// node returns the node with a number. It returns nil for this node, and for one that the cluster has
// never had.
func (m *Mesh) node(number int) *node {
	if n := m.nodes[number]; n != nil {
		return n
	}
	if _, ok := m.cfg.Cluster.NodeKey(number); !ok || number == m.cfg.Self {
		return nil
	}

	n := &node{interest: newInterest(number)}
	n.origin.source.name = fmt.Sprint("node ", number)
	m.nodes[number] = n
	m.admit(n)
	return n
}

func (m *Mesh) admit(n *node) {
	key, present := m.cfg.Cluster.NodeKey(n.number)
	n.key = key
	n.admitted = present && !m.isShutOut(n.number)
}

// reroute chooses the links for messages to a node, and for announcements from it.
func (m *Mesh) reroute(n *node) {
	via := m.chooseLink(n)
	source := via
	if direct := m.links[n.number]; via != nil && direct != nil {
		source = direct
	}

	incarnation := n.incarnation
	if source != nil {
		incarnation = source.incarnationOf(n.number)
	}
	restarted := incarnation != n.incarnation
	n.incarnation = incarnation

	if restarted || source == nil {
		m.forgetEntries(n)
	}
	if restarted {
		n.resetVersions()
	}
	if restarted || source != n.source {
		m.watch(n, source)
	}
	if restarted || via != n.link() {
		m.setRoute(n, via)
	}
}

// link returns the link of the node's route, or nil.
func (n *node) link() *link {
	if n.route == nil {
		return nil
	}
	return n.route.link
}

func (m *Mesh) setRoute(n *node, via *link) {
	m.index.changes.Add(1)
	if n.route != nil {
		n.route.ended.Store(true)
	}

	n.route = nil
	if via != nil {
		n.route = &route{destination: destination{n.number, n.incarnation}, link: via}
	}
}

// chooseLink returns the link for messages to a node, or nil.
func (m *Mesh) chooseLink(n *node) *link {
	if !n.admitted {
		return nil
	}

	direct := m.links[n.number]
	forwards := func(l *link) bool {
		if l == nil || m.links[l.number] != l || l.reaches[n.number] == 0 {
			return false
		}
		forwarder := m.nodes[l.number]
		upToDate := direct == nil || direct.incarnation == l.reaches[n.number]
		return forwarder != nil && forwarder.admitted && upToDate
	}

	switch feeder := m.links[m.feeder]; {
	case forwards(feeder): // a follower's uplink carries one copy for all nodes
		return feeder
	case direct != nil:
		return direct
	case forwards(n.link()): // each change of a route can lose messages
		return n.link()
	}

	// Start at different members, so that they share the work.
	for i := range m.members {
		if l := m.members[(m.cfg.Self+i)%len(m.members)]; forwards(l) {
			return l
		}
	}
	return nil
}

// incarnationOf returns the incarnation of the link's node, or of one that it reaches.
func (l *link) incarnationOf(number int) uint64 {
	if number == l.number {
		return l.incarnation
	}
	return l.reaches[number]
}

// receiveLink notes that a member has gained a link to a node, or with the incarnation 0, lost it.
func (m *Mesh) receiveLink(l *link, number int, incarnation uint64) {
	if follower.Is(l.number) {
		return
	}

	delete(l.reaches, number)
	if incarnation != 0 && len(l.reaches) < maxNodes {
		l.reaches[number] = incarnation
	}
	if n := m.node(number); n != nil {
		m.reroute(n)
	}
}
