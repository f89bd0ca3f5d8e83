package epoch

import (
	"crypto/ecdsa"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/event"
)

// Link proves the transition from one epoch to the next. It holds the seals, sorted by creator: the
// signed recovery reports in which members name the next epoch's first state. At least a
// supermajority has signed, and each seal lists the non-signers as excluded.
//
// If the epoch ended because the members changed, the link holds that change instead.
type Link struct {
	Seals  []event.RecoveryReport
	Change *membership.Change
}

// ErrLink is returned if a link is malformed or does not continue the current epoch.
var ErrLink = errors.New("invalid link to the next epoch")

// State returns the digest of the state with which the next epoch starts.
func (l *Link) State() [sha256.Size]byte {
	if l.Change != nil {
		return l.Change.State
	}
	return l.Seals[0].State
}

// Round returns the last valid round of the epoch that ended.
func (l *Link) Round() uint64 {
	if l.Change != nil {
		return l.Change.Round
	}
	return l.Seals[0].Round
}

// Next returns the domain (the hash that binds signatures to one epoch) of the epoch to which the
// link leads.
func (l *Link) Next() event.Domain {
	if l.Change != nil {
		return l.Change.Next
	}
	return l.Seals[0].Next
}

// Verify returns nil if the members with these keys sealed the link to end the epoch with the given
// domain, else ErrLink.
func (l *Link) Verify(keys []*ecdsa.PublicKey, domain event.Domain) error {
	if len(l.Seals) == 0 || len(l.Seals) < event.Members(len(keys)).Quorum() || l.Next() != next(domain, l.Seals) {
		return ErrLink
	}

	// Each member, in order, must either have signed the next seal or be listed as excluded.
	first := &l.Seals[0]
	missing := first.Without
	expected := 0
	for i := range l.Seals {
		s := &l.Seals[i]
		for len(missing) > 0 && missing[0] == expected {
			missing = missing[1:]
			expected++
		}

		inOrder := s.Creator == expected && expected < len(keys)
		agrees := s.Next == first.Next && sameState(s, first)
		if !inOrder || !agrees || !s.Verify(keys[expected], domain) {
			return ErrLink
		}
		expected++
	}

	if expected+len(missing) != len(keys) {
		return ErrLink
	}
	return nil
}

// sameState reports whether two reports have the same round, the same state and the same list of
// excluded members.
func sameState(a, b *event.RecoveryReport) bool {
	return a.Round == b.Round && a.State == b.State && slices.Equal(a.Without, b.Without)
}

// next returns the domain of the epoch after the one with the given domain. The reports must all
// have the same round and state. The hash includes a random value from each member, so that no
// domain is ever used twice.
func next(domain event.Domain, reports []event.RecoveryReport) event.Domain {
	b := append([]byte("foxmq epoch\n"), domain[:]...)
	b = binary.BigEndian.AppendUint64(b, reports[0].Round)
	b = append(b, reports[0].State[:]...)
	for i := range reports {
		b = binary.BigEndian.AppendUint64(b, uint64(reports[i].Creator))
		b = append(b, reports[i].Random[:]...)
	}
	return sha256.Sum256(b)
}

// Append appends the link's encoding.
func (l *Link) Append(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(l.Seals)))
	if l.Change != nil {
		return l.Change.Append(dst)
	}
	for i := range l.Seals {
		dst = l.Seals[i].Append(dst)
	}
	return dst
}

// decodeLink decodes a link from the start of b and returns the remaining bytes.
func decodeLink(b []byte) (l Link, rest []byte, err error) {
	count, n := binary.Uvarint(b)

	// A link without seals is a change of members.
	if n == 1 && count == 0 {
		l.Change, rest, err = membership.DecodeChange(b[n:])
		if err != nil {
			return Link{}, nil, ErrLink
		}
		return l, rest, nil
	}

	if n <= 0 || count == 0 || count > event.MaxMembers {
		return l, nil, ErrLink
	}

	b = b[n:]
	for range count {
		var s event.RecoveryReport
		s, b, err = event.DecodeRecoveryReport(b)
		if err != nil {
			return l, nil, err
		}
		l.Seals = append(l.Seals, s)
	}
	return l, b, nil
}

// AppendLinks appends the encodings of a sequence of links.
func AppendLinks(dst []byte, links []Link) []byte {
	for i := range links {
		dst = links[i].Append(dst)
	}
	return dst
}

// DecodeLinks decodes a sequence of links that takes up all of b.
func DecodeLinks(b []byte) (links []Link, err error) {
	for len(b) > 0 {
		var l Link
		l, b, err = decodeLink(b)
		if err != nil {
			return nil, err
		}
		links = append(links, l)
	}
	return links, nil
}

// Changes reports whether any of the links is a change of members.
func Changes(links []Link) bool {
	return slices.ContainsFunc(links, func(l Link) bool { return l.Change != nil })
}
