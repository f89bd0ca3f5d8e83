// Package checkpoint describes the states that the members of a cluster compare, certify, store and hand to each other.
//
// A Position identifies the state of the replicated machine after a round, together with the stream up to it and the consensus
// snapshot of the round. Members vote on its digest. With the votes of a supermajority, and all records of the machine, it can
// be taken over from anybody: from a peer's Offer, or from a backup.
package checkpoint
