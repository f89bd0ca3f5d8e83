// Package event defines the signed event, which is a vertex of the hashgraph: its fields, canonical
// encoding, ID and signature. It also defines the other data that members sign or send to each
// other: messages, checkpoint votes, recovery reports and level promises.
//
// An event's ID is a hash over its canonical encoding and its cluster's [Domain]. The signature is
// not hashed: a signer chooses the ECDSA nonce, so two nodes may hold different valid signatures of
// one event, and no result of consensus may depend on signatures.
package event

import (
	"crypto/sha256"
	"encoding/hex"
)

// MaxMembers bounds the members of a cluster, and with them an event's parents.
const MaxMembers = 256

// MaxPayload bounds an event's payload in bytes.
const MaxPayload = 17 << 20

// Domain separates the events of one cluster and epoch from all others. In the first epoch it is
// the SHA-256 of the founding book. An event signed under one domain never verifies under another,
// so a member cannot replay events that the same keys signed in an earlier cluster.
type Domain [sha256.Size]byte

// ID identifies an event: SHA-256 over the domain and the canonical encoding. The zero ID means
// no event.
type ID [sha256.Size]byte

// String returns the first eight bytes in hex, enough for a log line.
func (id ID) String() string { return hex.EncodeToString(id[:8]) }

// Signature is an ECDSA P-256 signature over an ID: r and s, 32 bytes each, big-endian, s in the
// lower half.
type Signature [64]byte

// Parent is an event's claim about one of its parents. The claim is hashed with the event.
// Consensus links the two events only if the real parent matches every field; the decoder does not
// check that.
type Parent struct {
	Creator    int    // the slot of the parent's creator
	Seq        uint64 // the parent's sequence number
	BirthRound uint64 // the parent's birth round
	ID         ID
}

// Event is one vertex of the hashgraph. It is immutable after Seal or Decode, and then safe for
// concurrent use.
type Event struct {
	Creator    int    // the creator's slot: its index in the current list of members
	Seq        uint64 // 1 for a creator's first event, then one more each
	BirthRound uint64 // the creator's first undecided round at creation, 1 at the start; never below a parent's

	// Parents has the creator's previous event (self-parent; none if Seq is 1), then at most one
	// event of each other creator, in ascending order.
	Parents []Parent

	Time      int64  // when the creator got the newest parent or took the payload, by its clock, ns since 1970
	Coin      byte   // bit 0 is a random vote, which breaks ties in elections; bits 1 and 2 are marks
	Payload   []byte // transactions, each a uvarint length and that many bytes
	Signature Signature

	id     ID
	txs    int
	digest [sha256.Size]byte // hash of the payload, so that writing an event again does not hash it again
}

// ID returns the event's identity. The event must be sealed or decoded.
func (e *Event) ID() ID { return e.id }

// AsParent returns the entry that a child of the event puts into its Parents.
func (e *Event) AsParent() Parent { return Parent{e.Creator, e.Seq, e.BirthRound, e.id} }

// SelfParent returns the claimed self-parent, or nil for a creator's first event.
func (e *Event) SelfParent() *Parent {
	if e.Seq == 1 {
		return nil
	}
	return &e.Parents[0]
}

// OtherParents returns the claimed parents by other creators.
func (e *Event) OtherParents() []Parent {
	if e.Seq == 1 {
		return e.Parents
	}
	return e.Parents[1:]
}

// Transactions returns the number of transactions in the payload.
func (e *Event) Transactions() int { return e.txs }

// Members is the number of members of a cluster: n in docs/internals/consensus.md.
type Members int

// Faulty returns how many members may be Byzantine: f, which is less than a third.
func (n Members) Faulty() int { return (int(n) - 1) / 3 }

// Quorum returns the size of a supermajority: more than two thirds. Any two supermajorities share a
// correct member.
func (n Members) Quorum() int { return 2*int(n)/3 + 1 }

// Certifying returns how many equal votes make a checkpoint's certificate. That is a supermajority,
// but at most n−1: a member that has lost its disk cannot vote for the state that it wants to
// fetch. The result is more than f, so at least one of the votes is from a correct member.
func (n Members) Certifying() int { return max(1, min(n.Quorum(), int(n)-1)) }
