package unordered

import "strings"

const (
	// Estimates of what an entry takes beside its texts, in the interest, its log and the index.
	entryOverhead = 512
	levelOverhead = 64

	nodeReserve = 16 << 10 // bytes

	// standIn is the ID of the entry # that replaces omitted filters. No node uses it for its own.
	standIn = 0
)

// omissions are the entries of a node that found no memory here, since it last announced all.
type omissions struct {
	filters bool
	shared  int
	retried bool // all entries were asked for again
}

func (e *entry) memory() int {
	return entryOverhead + 2*e.size() + levelOverhead*strings.Count(e.filter, "/")
}

// omit reports whether another node's entry must be left out, and notes that. Each node has a small
// reserve beyond the limit, so that no other can crowd it out.
func (m *Mesh) omit(n *node, e *entry) bool {
	limit := int(m.maxQueued.Load())
	fits := m.entryBytes+e.memory() <= limit || n.entryBytes+e.memory() <= nodeReserve

	if !isShared(e.filter) {
		n.omitted.filters = n.omitted.filters || !fits
		return n.omitted.filters
	}
	if !fits {
		n.omitted.shared++
	}
	return !fits
}

// coverOmitted has all messages sent to a node whose filters are not all known.
func (m *Mesh) coverOmitted(n *node) {
	if n.omitted.filters && n.entries[standIn] == nil {
		m.addEntry(n, &entry{id: standIn, filter: allTopics})
	}
}

// retryOmitted asks for the omitted entries once there is ample room.
func (m *Mesh) retryOmitted() {
	if m.entryBytes > int(m.maxQueued.Load())/4*3 {
		return
	}

	for _, n := range m.nodes {
		if o := &n.omitted; (o.filters || o.shared > 0) && !o.retried {
			o.retried = true
			m.watch(n, n.source)
		}
	}
}

// unannounced counts the shared subscriptions that this node could not announce, or has omitted.
func (m *Mesh) unannounced() int {
	count := len(m.own.unannounced)
	for _, n := range m.nodes {
		count += n.omitted.shared
	}
	return count
}
