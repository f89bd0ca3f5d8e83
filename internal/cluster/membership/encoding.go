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
	dst = appendInt(binary.AppendUvarint(dst, l.Number), len(l.Members))
	for _, m := range l.Members {
		point, _ := m.Key.Bytes() // cannot fail for a key that was parsed or generated
		dst = append(appendInt(dst, m.Number), point...)
		dst = append(appendInt(dst, len(m.Addr)), m.Addr...)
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
	dst = binary.AppendUvarint(c.List.Append(dst), c.Round)
	dst = append(append(dst, c.State[:]...), c.Next[:]...)
	dst = appendInt(dst, len(c.Votes))
	for _, v := range c.Votes {
		dst = append(appendInt(dst, v.Creator), v.Signature[:]...)
	}
	return dst
}

// DecodeChange decodes a change. It verifies no signature.
func DecodeChange(b []byte) (*Change, []byte, error) {
	d := newDecoder(b)
	c := &Change{List: d.list(), Round: d.Uvarint(), State: d.digest(), Next: d.digest()}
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
		dst = appendInt(p.Decided.Append(append(dst, 1)), len(p.Leaving))
		for _, member := range p.Leaving {
			dst = appendInt(dst, member)
		}
		return dst
	}
	dst = appendInt(append(dst, 0), len(p.Approvals))
	for _, a := range p.Approvals {
		dst = appendInt(a.List.Append(appendInt(dst, a.Member)), a.Until)
	}
	dst = appendInt(dst, len(p.Ready))
	for _, r := range p.Ready {
		dst = appendInt(append(appendInt(dst, r.Member), r.List[:]...), r.Until)
	}
	return dst
}

// DecodePoll decodes a poll.
func DecodePoll(b []byte) (*Poll, []byte, error) {
	d, p := newDecoder(b), &Poll{}
	if d.AtMost(1) == 1 {
		p.Decided = d.list()
		d.Each(event.MaxMembers, func() { p.Leaving = append(p.Leaving, d.member()) })
	} else {
		d.Each(event.MaxMembers, func() {
			if a := (Approval{Member: d.member(), List: d.list(), Until: d.time()}); d.Err == nil {
				a.digest = a.List.Digest()
				p.Approvals = append(p.Approvals, a)
			}
		})
		d.Each(event.MaxMembers*event.MaxMembers, func() {
			p.Ready = append(p.Ready, Ready{d.member(), d.digest(), d.time()})
		})
	}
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
		l.Members = append(l.Members, Member{number, key, string(d.Block(maxAddr))})
	})
	if d.Err == nil && l.check() != nil {
		d.Fail("list")
	}
	return l
}
