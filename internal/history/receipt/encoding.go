package receipt

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"

	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/replica/leaf"
	"github.com/foxmq/foxmq/internal/util/codec"
	"github.com/foxmq/foxmq/internal/util/merkle"
)

// magic begins every receipt.
const magic = "foxmq receipt 1\n"

// MaxSize bounds a receipt in bytes. It is twice the size of the largest message.
const MaxSize = 32 << 20

var (
	errForeign   = errors.New("not a FoxMQ receipt of version 1")
	errMalformed = errors.New("the receipt is malformed")
)

// Encode returns the receipt's encoding. Each receipt has exactly one valid encoding.
func (r *Receipt) Encode() []byte {
	entry := r.Entry
	detached := byte(0)
	if r.Detached {
		entry.Items = []leaf.Item{*r.Message()}
		detached = 1
		entry.Items[0].Payload = nil
	}

	b := []byte(magic)
	b = append(b, detached)
	b = binary.AppendUvarint(b, r.Index)
	b = entry.Append(b)
	b = binary.AppendUvarint(b, r.Item)
	b = binary.AppendUvarint(b, r.Items)
	b = appendPath(b, r.ItemPath)
	b = appendPath(b, r.Path)

	b = r.Head.Append(b)
	b = append(b, r.State[:]...)
	b = append(b, r.Domain[:]...)
	b = binary.AppendUvarint(b, r.Round)
	b = appendInt(b, len(r.Votes))
	for _, v := range r.Votes {
		b = appendInt(b, v.Creator)
		b = append(b, v.Signature[:]...)
	}

	b = appendInt(b, len(r.Links))
	for _, l := range r.Links {
		b = append(b, l.Domain[:]...)
		b = l.Change.Append(b)
	}
	return b
}

func appendInt(dst []byte, n int) []byte { return binary.AppendUvarint(dst, uint64(n)) }

func appendPath(dst []byte, path []merkle.Hash) []byte {
	dst = appendInt(dst, len(path))
	for i := range path {
		dst = append(dst, path[i][:]...)
	}
	return dst
}

// decode accepts only bytes that Encode can produce. The receipt keeps references into b.
func decode(b []byte) (*Receipt, error) {
	rest, ok := bytes.CutPrefix(b, []byte(magic))
	if !ok || len(b) > MaxSize {
		return nil, errForeign
	}

	d := decoder{codec.NewDecoder(rest, codec.ErrMalformed)}
	r := &Receipt{}
	r.Detached = d.AtMost(1) == 1
	r.Index = d.Uvarint()
	d.Resume(r.Entry.DecodeMessage(d.Rest))
	r.Item = d.Uvarint()
	r.Items = d.Uvarint()
	r.ItemPath = d.path()
	r.Path = d.path()

	r.Head = leaf.DecodeHead([leaf.HeadSize]byte(d.Fixed(leaf.HeadSize)))
	r.State = d.hash()
	r.Domain = d.hash()
	r.Round = d.Uvarint()
	d.Each(event.MaxMembers, func() {
		v := event.Vote{Round: r.Round, Digest: r.Head.Digest(r.State)}
		v.Creator = int(d.AtMost(event.MaxMembers - 1))
		v.Signature = event.Signature(d.Fixed(len(v.Signature)))
		r.Votes = append(r.Votes, v)
	})

	d.Each(math.MaxUint64, func() {
		domain := d.hash()
		change, rest, err := membership.DecodeChange(d.Rest)
		d.Resume(rest, err)
		r.Links = append(r.Links, Link{domain, change})
	})

	if d.Err != nil || !bytes.Equal(r.Encode(), b) { // the comparison refuses trailing bytes
		return nil, errMalformed
	}
	return r, nil
}

// decoder adds the fields of receipts to a codec.Decoder.
type decoder struct{ codec.Decoder }

func (d *decoder) hash() (h merkle.Hash) { return merkle.Hash(d.Fixed(len(h))) }

func (d *decoder) path() (path []merkle.Hash) {
	d.Each(64, func() { path = append(path, d.hash()) })
	return path
}
