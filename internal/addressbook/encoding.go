package addressbook

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/codec"
	"github.com/foxmq/foxmq/internal/util/container"
)

// A cluster is identified by the hash of the book that it was created with (the founding book). Its
// members are identified by their keys and their indexes in that book. An edited book may list the
// same keys with other addresses and in another order.

// hashLabel begins the canonical encoding of a book. It changes whenever the rest of the
// format does.
const hashLabel = "foxmq address book 1\n"

// pointSize is the length of a P-256 public key as an uncompressed point [SEC 1, section 2.3.3].
const pointSize = 65

// Encode returns the canonical encoding of the book: the number of members, and each member's key
// and address, in order. Comments, white space and the spelling of an IP address do not matter.
func (b *Book) Encode() []byte {
	dst := []byte(hashLabel)
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(b.Members)))
	for _, m := range b.Members {
		point, _ := m.Key.Bytes() // fails only for curves that Validate refuses
		dst = append(dst, point...)
		dst = binary.BigEndian.AppendUint32(dst, uint32(len(m.Addr)))
		dst = append(dst, m.Addr...)
	}
	return dst
}

// errEncoding is returned for bytes that are not a canonical encoding.
var errEncoding = errors.New("malformed address book")

// Decode parses a canonical encoding. It accepts only bytes that Encode would return, so the book's
// Hash is the SHA-256 of b.
func Decode(b []byte) (*Book, error) {
	d := codec.NewDecoder(b, errEncoding)
	d.Fixed(len(hashLabel)) // skip the label; the comparison with Encode below checks it
	book := &Book{}
	for count := binary.BigEndian.Uint32(d.Fixed(4)); count > 0; count-- {
		key, err := ecdsa.ParseUncompressedPublicKey(elliptic.P256(), d.Fixed(pointSize))
		length := binary.BigEndian.Uint32(d.Fixed(4))
		if err != nil || count > event.MaxMembers || uint64(length) > uint64(len(d.Rest)) {
			return nil, errEncoding
		}
		book.Members = append(book.Members, Member{Key: key, Addr: string(d.Fixed(int(length)))})
	}
	if book.Validate() != nil || !bytes.Equal(book.Encode(), b) {
		return nil, errEncoding
	}
	return book, nil
}

// CompareKeys returns a *KeysError if an edited book has other keys than b. Their order and
// addresses do not matter.
func (b *Book) CompareKeys(edited *Book) error {
	differ := &KeysError{
		Missing: slices.DeleteFunc(b.Keys(), edited.has),
		Added:   slices.DeleteFunc(edited.Keys(), b.has),
	}
	if len(differ.Missing)+len(differ.Added) > 0 {
		return differ
	}
	return nil
}

func (b *Book) has(key *ecdsa.PublicKey) bool {
	_, ok := b.Find(key)
	return ok
}

// KeysError means that the members in an address book differ from the cluster's members.
type KeysError struct {
	Missing []*ecdsa.PublicKey // in the cluster, but not in the book
	Added   []*ecdsa.PublicKey // in the book, but not in the cluster
}

func (e *KeysError) Error() string {
	var parts []string
	if len(e.Missing) > 0 {
		parts = append(parts, "lacks "+fingerprints(e.Missing))
	}
	if len(e.Added) > 0 {
		parts = append(parts, "adds "+fingerprints(e.Added))
	}
	return "the address book has other keys than the cluster: it " + strings.Join(parts, " and ")
}

// maxNamed limits how many keys an error lists.
const maxNamed = 4

func fingerprints(keys []*ecdsa.PublicKey) string {
	names := container.Map(keys[:min(len(keys), maxNamed)], Fingerprint)
	if more := len(keys) - len(names); more > 0 {
		names = append(names, fmt.Sprintf("%d more", more))
	}
	return strings.Join(names, ", ")
}

// Fingerprint identifies a public key in logs and errors by the start of the SHA-256 of its
// uncompressed point.
func Fingerprint(key *ecdsa.PublicKey) string {
	point, err := key.Bytes()
	if err != nil {
		return "invalid"
	}
	sum := sha256.Sum256(point)
	return hex.EncodeToString(sum[:8])
}
