// Package checkpoint describes the states that the members of a cluster compare, certify, store and hand to each other.
//
// A Position identifies the state machine's state after a round, together with the stream up to it and the consensus snapshot of the
// round. Members vote on its digest, and Ballots counts the votes. A node can accept a state from any source, such as a peer's Offer
// or a backup, if it comes with the votes of a supermajority.
package checkpoint
