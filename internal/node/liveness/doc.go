// Package liveness finds the members that are connected and do not keep up, such as one with a full or hanging disk, a stuck
// applier or too slow a processor, or one that keeps its connection and does nothing else.
//
// Members tell each other how far they have applied the stream (monitor.go). One rule then judges all of them, this node
// included: a member is unresponsive if the others have been ahead of it for the node timeout, and have gone on ordering
// meanwhile (lag.go). So a cluster in which all are slow alike, or which has no quorum, finds nobody unresponsive.
//
// The result is a Verdict. The node suspects the unresponsive peers, as it does those that are not connected, and a
// supermajority of suspicions takes their work away. A node that finds itself unresponsive withdraws: it closes its clients
// and admits none. So does a node that has had no quorum for too long, if it is set up that way.
//
// # Concurrency
//
// A Monitor has goroutines of its own and never waits for the node's loop, its applier or its disk, since those may hang.
package liveness

// Verdict is what a Monitor has found. It does not change.
type Verdict struct {
	Unresponsive []int // the numbers of the peers that do not keep up, ascending
	Behind       bool  // this node does not keep up
	NoQuorum     bool  // this node has had no quorum for the quorum timeout
}

// Withdrawn returns why this node serves no clients, or "" if it does.
func (v *Verdict) Withdrawn() string {
	switch {
	case v.Behind:
		return "behind the other members for longer than node-timeout"
	case v.NoQuorum:
		return "no quorum for longer than quorum-timeout"
	}
	return ""
}

// Serves reports whether this node serves a client. Those of a program that embeds the node cannot go to the majority, so they
// stay while there is no quorum.
func (v *Verdict) Serves(embedded bool) bool { return !v.Behind && (embedded || !v.NoQuorum) }
