package membership

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"encoding/binary"
	"errors"
	"math"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/codec"
)

// ErrMalformed is returned by all Decode functions of this package. These functions read from the
// start of their input, return the remaining bytes, and keep no reference to the input.
// docs/internals/wire.md describes the encodings.
var ErrMalformed = errors.New("malformed list of members")

// pointSize is the length of a P-256 public key as an uncompressed point.
const pointSize = 65

func appendInt[T int | int64](dst []byte, n T) []byte { return binary.AppendUvarint(dst, uint64(n)) }

// Append appends the list's encoding.
func (l *List) Append(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, l.Number)
	dst = appendInt(dst, len(l.Members))
	for _, m := range l.Members {
		point, _ := m.Key.Bytes() // cannot fail for a key that was parsed or generated
		dst = appendInt(dst, m.Number)
		dst = append(dst, point...)
		dst = appendInt(dst, len(m.Addr))
		dst = append(dst, m.Addr...)
	}
	return dst
}

// DecodeList decodes a list.
func DecodeList(b []byte) (*List, []byte, error) {
	d := newDecoder(b)
	l := d.list()
	return l, d.Rest, d.Err
}

// Append appends the change's encoding.
func (c *Change) Append(dst []byte) []byte {
	dst = c.List.Append(dst)
	dst = binary.AppendUvarint(dst, c.Round)
	dst = append(dst, c.State[:]...)
	dst = append(dst, c.Next[:]...)

	dst = appendInt(dst, len(c.Votes))
	for _, v := range c.Votes {
		dst = appendInt(dst, v.Creator)
		dst = append(dst, v.Signature[:]...)
	}
	return dst
}

// DecodeChange decodes a change. It verifies no signature.
func DecodeChange(b []byte) (*Change, []byte, error) {
	d := newDecoder(b)
	c := &Change{
		List:  d.list(),
		Round: d.Uvarint(),
		State: d.digest(),
		Next:  d.digest(),
	}

	d.Each(event.MaxMembers, func() {
		v := event.Vote{Creator: d.member(), Round: c.Round, Digest: c.Next}
		copy(v.Signature[:], d.Fixed(len(v.Signature)))
		c.Votes = append(c.Votes, v)
	})
	return c, d.Rest, d.Err
}

// Empty reports whether the poll has neither approvals nor a decided list.
func (p *Poll) Empty() bool { return len(p.Approvals) == 0 && p.Decided == nil }

// Append appends the poll's encoding.
func (p *Poll) Append(dst []byte) []byte {
	if p.Decided != nil {
		dst = append(dst, 1) // decided
		dst = p.Decided.Append(dst)
		dst = appendInt(dst, len(p.Leaving))
		for _, member := range p.Leaving {
			dst = appendInt(dst, member)
		}
		return dst
	}

	dst = append(dst, 0) // not decided
	dst = appendInt(dst, len(p.Approvals))
	for _, a := range p.Approvals {
		dst = appendInt(dst, a.Member)
		dst = a.List.Append(dst)
		dst = appendInt(dst, a.Until)
	}

	dst = appendInt(dst, len(p.Ready))
	for _, r := range p.Ready {
		dst = appendInt(dst, r.Member)
		dst = append(dst, r.List[:]...)
		dst = appendInt(dst, r.Until)
	}
	return dst
}

// DecodePoll decodes a poll.
func DecodePoll(b []byte) (*Poll, []byte, error) {
	d := newDecoder(b)
	p := &Poll{}

	decided := d.AtMost(1) == 1
	if decided {
		p.Decided = d.list()
		d.Each(event.MaxMembers, func() { p.Leaving = append(p.Leaving, d.member()) })
		return p, d.Rest, d.Err
	}

	d.Each(event.MaxMembers, func() {
		a := Approval{
			Member: d.member(),
			List:   d.list(),
			Until:  d.time(),
		}
		if d.Err == nil {
			a.digest = a.List.Digest()
			p.Approvals = append(p.Approvals, a)
		}
	})

	d.Each(event.MaxMembers*event.MaxMembers, func() {
		p.Ready = append(p.Ready, Ready{
			Member: d.member(),
			List:   d.digest(),
			Until:  d.time(),
		})
	})
	return p, d.Rest, d.Err
}

// decoder adds the fields of lists and polls to a codec.Decoder.
type decoder struct{ codec.Decoder }

func newDecoder(b []byte) decoder { return decoder{codec.NewDecoder(b, ErrMalformed)} }

func (d *decoder) member() int { return int(d.AtMost(event.MaxMembers - 1)) }
func (d *decoder) time() int64 { return int64(d.AtMost(math.MaxInt64)) }

func (d *decoder) digest() event.Domain { return event.Domain(d.Fixed(len(event.Domain{}))) }

func (d *decoder) list() *List {
	l := &List{Number: d.Uvarint()}
	d.Each(event.MaxMembers, func() {
		number := d.member()
		key, err := ecdsa.ParseUncompressedPublicKey(elliptic.P256(), d.Fixed(pointSize))
		if err != nil {
			d.Fail("key")
		}
		addr := string(d.Block(maxAddr))
		l.Members = append(l.Members, Member{Number: number, Key: key, Addr: addr})
	})

	if d.Err == nil && l.check() != nil {
		d.Fail("list")
	}
	return l
}
