package event

import (
	"crypto/ecdsa"
	"crypto/sha256"
	"encoding/binary"
)

// Word is a member's promise that it can follow the cluster to a machine level, whatever program is started on its disk.
// The cluster rises with the words of all members (package level).
type Word struct {
	Creator int
	Level   uint64
	Time    int64 // consensus time at which it was given, in ns: it lapses some time after that
	// Without are the members whom the creator's operator agrees to leave behind, in ascending order.
	Without   []int
	Signature Signature
}

// wordPrefix begins what a word signs, and nothing else does: see votePrefix.
const wordPrefix = "foxmq machine level word 1\n"

// Sign signs the word with its creator's key.
func (w *Word) Sign(key *ecdsa.PrivateKey, domain Domain) (err error) {
	w.Signature, err = sign(key, w.hash(domain))
	return err
}

// Verify reports whether the signature is one of the word's creator, whose key it is given, in low-s form.
func (w *Word) Verify(key *ecdsa.PublicKey, domain Domain) bool {
	return w.Signature.verify(key, w.hash(domain))
}

// hash returns what is signed.
func (w *Word) hash(domain Domain) [sha256.Size]byte {
	b := append([]byte(wordPrefix), domain[:]...)
	return sha256.Sum256(w.appendSigned(b))
}

func (w *Word) appendSigned(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(w.Creator))
	dst = binary.AppendUvarint(dst, w.Level)
	dst = binary.BigEndian.AppendUint64(dst, uint64(w.Time))
	return appendMembers(dst, w.Without)
}

// Append appends the wire form.
func (w *Word) Append(dst []byte) []byte { return append(w.appendSigned(dst), w.Signature[:]...) }

// DecodeWord reads a word in wire form from the start of b and returns it with the bytes behind it. It verifies no
// signature, and keeps no reference into b.
func DecodeWord(b []byte) (Word, []byte, error) {
	d := newDecoder(b)
	w := Word{Creator: d.member(), Level: d.Uvarint()}
	w.Time = int64(binary.BigEndian.Uint64(d.Fixed(8)))
	w.Without = d.ascending()
	copy(w.Signature[:], d.Fixed(len(w.Signature)))
	if w.Time < 0 {
		d.Fail("time before 1970")
	}
	return w, d.Rest, d.Err
}
