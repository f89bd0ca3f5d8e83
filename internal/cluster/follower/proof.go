package follower

import (
	"crypto/sha256"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/codec"
)

// Proof shows that the holder of a token wants a key to be admitted. It reveals no private key, and
// is of no use for another key or cluster.
type Proof struct {
	Invitation Key
	Joiner     Key
	Signature  event.Signature // by the invitation's key
}

// Prove returns the proof with which the owner of a key can join.
func (t *Token) Prove(joiner Key) (p Proof, err error) {
	p = Proof{Invitation: t.Invitation(), Joiner: joiner}
	p.Signature, err = event.SignHash(t.Secret, p.hash(t.Cluster))
	return p, err
}

// Verify reports whether the invitation's key has signed the proof for this cluster.
func (p *Proof) Verify(cluster event.Domain) bool {
	return p.Invitation.Signed(p.hash(cluster), &p.Signature)
}

func (p *Proof) hash(cluster event.Domain) [sha256.Size]byte {
	return hashFor("foxmq follower join\x00", cluster[:], p.Invitation[:], p.Joiner[:])
}

// Append appends the proof's encoding.
func (p *Proof) Append(dst []byte) []byte {
	dst = append(dst, p.Invitation[:]...)
	dst = append(dst, p.Joiner[:]...)
	return append(dst, p.Signature[:]...)
}

// DecodeProof decodes a proof that takes up all of b. It does not verify it.
func DecodeProof(b []byte) (Proof, error) {
	d := codec.NewDecoder(b, ErrMalformed)
	p := Proof{
		Invitation: Key(d.Fixed(len(Key{}))),
		Joiner:     Key(d.Fixed(len(Key{}))),
		Signature:  event.Signature(d.Fixed(len(event.Signature{}))),
	}
	if len(d.Rest) > 0 {
		d.Fail("extra bytes after the proof")
	}
	return p, d.Err
}
