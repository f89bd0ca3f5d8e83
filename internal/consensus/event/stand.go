package event

import (
	"crypto/ecdsa"
	"crypto/sha256"
	"encoding/binary"
)

// Stand is what a member says of itself where members have forgotten events that they signed. Package epoch says what for.
type Stand struct {
	Creator   int
	Forgotten bool // it has forgotten events that it signed, and has made none since
	Unsettled bool // it does not know yet whether it has
	Waits     bool // it makes no events, since too many have forgotten some
	Anew      bool // its operator has said that the cluster may begin anew with nothing

	Round uint64            // the last one that it decided
	State [sha256.Size]byte // the digest with which an epoch would begin after that round; zero: it is coming further still
	// Random makes sure that the next epoch is none that was there before. It is drawn anew at each start.
	Random [16]byte
	// Next is the domain of the epoch that begins with State, if the creator has sealed that: it makes no events in this one
	// ever again. Otherwise it is zero.
	Next Domain
	// Without are the members whom the creator's operator has given up, in ascending order.
	Without   []int
	Signature Signature
}

// standPrefix begins what a stand signs, and nothing else does: see votePrefix.
const standPrefix = "foxmq epoch stand 1\n"

// Bits of a stand's flags.
const (
	flagForgotten byte = 1 << iota
	flagUnsettled
	flagWaits
	flagAnew
	allStandFlags = flagForgotten | flagUnsettled | flagWaits | flagAnew
)

// Sealed reports whether the creator has sealed the state.
func (s *Stand) Sealed() bool { return s.Next != Domain{} }

// Sign signs the stand with its creator's key, in the epoch that it is in.
func (s *Stand) Sign(key *ecdsa.PrivateKey, domain Domain) (err error) {
	s.Signature, err = sign(key, s.hash(domain))
	return err
}

// Verify reports whether the signature is one of the stand's creator, whose key it is given, in low-s form.
func (s *Stand) Verify(key *ecdsa.PublicKey, domain Domain) bool {
	return s.Signature.verify(key, s.hash(domain))
}

// hash returns what is signed.
func (s *Stand) hash(domain Domain) [sha256.Size]byte {
	b := append([]byte(standPrefix), domain[:]...)
	return sha256.Sum256(s.appendSigned(b))
}

func (s *Stand) flags() (flags byte) {
	for i, set := range []bool{s.Forgotten, s.Unsettled, s.Waits, s.Anew} {
		if set {
			flags |= 1 << i
		}
	}
	return flags
}

func (s *Stand) appendSigned(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(s.Creator))
	dst = append(dst, s.flags())
	dst = binary.AppendUvarint(dst, s.Round)
	dst = append(dst, s.State[:]...)
	dst = append(dst, s.Random[:]...)
	dst = append(dst, s.Next[:]...)
	return appendMembers(dst, s.Without)
}

// Append appends the wire form.
func (s *Stand) Append(dst []byte) []byte { return append(s.appendSigned(dst), s.Signature[:]...) }

// DecodeStand reads a stand in wire form from the start of b and returns it with the bytes behind it. It verifies no
// signature, and keeps no reference into b.
func DecodeStand(b []byte) (Stand, []byte, error) {
	d := newDecoder(b)
	s := Stand{Creator: d.member()}
	flags := d.Byte()
	if flags&^allStandFlags != 0 {
		d.Fail("unknown flags of a stand")
	}
	s.Forgotten, s.Unsettled = flags&flagForgotten != 0, flags&flagUnsettled != 0
	s.Waits, s.Anew = flags&flagWaits != 0, flags&flagAnew != 0
	s.Round = d.Uvarint()
	copy(s.State[:], d.Fixed(len(s.State)))
	copy(s.Random[:], d.Fixed(len(s.Random)))
	copy(s.Next[:], d.Fixed(len(s.Next)))
	s.Without = d.ascending()
	copy(s.Signature[:], d.Fixed(len(s.Signature)))
	return s, d.Rest, d.Err
}

// appendMembers appends a list of members, which ascending reads.
func appendMembers(dst []byte, members []int) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(members)))
	for _, member := range members {
		dst = binary.AppendUvarint(dst, uint64(member))
	}
	return dst
}

// ascending reads a list of members in ascending order.
func (d *decoder) ascending() (members []int) {
	last := -1
	for n := d.count(MaxMembers); n > 0 && d.Err == nil; n-- {
		member := d.member()
		if member <= last {
			d.Fail("members out of order")
		}
		members = append(members, member)
		last = member
	}
	return members
}
