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
	entry, detached := r.Entry, byte(0)
	if r.Detached {
		entry.Items, detached = []leaf.Item{*r.Message()}, 1
		entry.Items[0].Payload = nil
	}
	b := entry.Append(binary.AppendUvarint(append([]byte(magic), detached), r.Index))
	b = binary.AppendUvarint(binary.AppendUvarint(b, r.Item), r.Items)
	b = appendPath(appendPath(b, r.ItemPath), r.Path)
	b = append(append(r.Head.Append(b), r.State[:]...), r.Domain[:]...)
	b = appendInt(binary.AppendUvarint(b, r.Round), len(r.Votes))
	for _, v := range r.Votes {
		b = append(appendInt(b, v.Creator), v.Signature[:]...)
	}
	b = appendInt(b, len(r.Links))
	for _, l := range r.Links {
		b = l.Change.Append(append(b, l.Domain[:]...))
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
	r := &Receipt{Detached: d.AtMost(1) == 1, Index: d.Uvarint()}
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
		v := event.Vote{Creator: int(d.AtMost(event.MaxMembers - 1)), Round: r.Round, Digest: r.Head.Digest(r.State)}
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
