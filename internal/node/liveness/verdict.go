// Package liveness finds the members that are absent, or are connected but do not keep up. The cause may be a full or hanging disk,
// a stuck applier, a slow processor, or a faulty program that only keeps its connection open.
//
// Members tell each other how far they have applied the stream (monitor.go). One rule then judges all of them, this node included: a
// member is unresponsive if the others have been ahead of it for the node timeout, and have kept ordering meanwhile (lag.go). So
// nobody is unresponsive in a cluster whose members are all equally slow, or which has no quorum.
//
// The result is a Verdict. The node suspects unresponsive and absent peers to be dead, and when a supermajority does so, others take
// over their work. A node that finds itself unresponsive withdraws: it closes its clients and admits none. A node can also be
// configured to withdraw when it has had no quorum for too long.
//
// # Concurrency
//
// A Monitor has its own goroutines and never waits for the node's loop, applier or disk, because those may hang.
package liveness

// Verdict is the result of one check by a Monitor. It is immutable.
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

// Serves reports whether this node serves a client. Clients inside a program that embeds the node cannot move to another node, so
// they are still served without a quorum.
func (v *Verdict) Serves(embedded bool) bool { return !v.Behind && (embedded || !v.NoQuorum) }
