// Package follower has what a follower signs and shows to the members. A follower is a node that
// has the whole state and serves clients, but has no vote.
//
// An operator gives it a [Token]. With that it makes a [Proof], for which the cluster admits its
// [Key] or answers with a [Refusal]. From then on it sends its transactions in signed batches
// ([Batch]), which members carry in their events.
//
// The package is pure. The table of followers is in internal/replica, and
// docs/internals/decisions/0019-followers.md explains why this is safe.
package follower

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/sha256"
	"encoding/hex"
	"errors"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// The range of followers' numbers. Members have the lower ones, and receipts have no room for
// higher ones.
const (
	FirstNumber = event.MaxMembers
	LastNumber  = 65_535
)

// Is reports whether a node's number is that of a follower.
func Is(node int) bool { return node >= FirstNumber && node <= LastNumber }

// ErrMalformed is wrapped by the errors of DecodeProof and DecodeBatch.
var ErrMalformed = errors.New("malformed")

// scalarSize is the length of a private key, and of each coordinate of a public key, in bytes.
const scalarSize = 32

// Key is the public key of a follower or an invitation: a point of P-256 in the compressed form of
// SEC 1, section 2.3.3. With any other bytes, no signature is valid.
type Key [1 + scalarSize]byte

// The first byte of a point's encoding.
const (
	compressedPoint   = 2 // plus the lowest bit of y
	uncompressedPoint = 4
)

// KeyOf returns a public key as a Key. That is zero unless the key is a valid one of P-256.
func KeyOf(public *ecdsa.PublicKey) Key {
	point, err := public.Bytes()
	if err != nil || public.Curve != elliptic.P256() {
		return Key{}
	}

	key := Key(point)
	key[0] = compressedPoint | point[len(point)-1]&1
	return key
}

// String returns the short ID by which operators know the key.
func (k Key) String() string { return hex.EncodeToString(k[1:9]) }

// Signed reports whether the key's owner has signed the hash.
func (k Key) Signed(hash [sha256.Size]byte, signature *event.Signature) bool {
	_, y := elliptic.UnmarshalCompressed(elliptic.P256(), k[:])
	if y == nil {
		return false
	}

	point := [1 + 2*scalarSize]byte{uncompressedPoint}
	copy(point[1:], k[1:])
	y.FillBytes(point[len(k):])

	public, err := ecdsa.ParseUncompressedPublicKey(elliptic.P256(), point[:])
	return err == nil && signature.Verify(public, hash)
}

// hashFor returns the hash of the parts. The purpose keeps a signature of one kind from being
// valid as another.
func hashFor(purpose string, parts ...[]byte) [sha256.Size]byte {
	h := sha256.New()
	h.Write([]byte(purpose))
	for _, part := range parts {
		h.Write(part)
	}
	return [sha256.Size]byte(h.Sum(nil))
}
