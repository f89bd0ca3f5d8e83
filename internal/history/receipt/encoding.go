package receipt

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"

	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/replica/leaf"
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

// Encode returns the receipt's only encoding.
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

// decode accepts exactly what Encode returns. The receipt refers to b.
func decode(b []byte) (*Receipt, error) {
	rest, ok := bytes.CutPrefix(b, []byte(magic))
	if !ok || len(b) > MaxSize {
		return nil, errForeign
	}
	d := decoder{rest: rest}
	r := &Receipt{Detached: d.number(1) == 1, Index: d.number(math.MaxUint64)}
	d.goOn(r.Entry.DecodeMessage(d.rest))
	r.Item, r.Items, r.ItemPath, r.Path = d.number(math.MaxUint64), d.number(math.MaxUint64), d.path(), d.path()
	r.Head = leaf.DecodeHead([leaf.HeadSize]byte(d.bytes(leaf.HeadSize)))
	r.State, r.Domain, r.Round = d.hash(), d.hash(), d.number(math.MaxUint64)
	d.each(event.MaxMembers, func() {
		v := event.Vote{Creator: int(d.number(event.MaxMembers - 1)), Round: r.Round, Digest: r.Head.Digest(r.State)}
		v.Signature = event.Signature(d.bytes(len(v.Signature)))
		r.Votes = append(r.Votes, v)
	})
	d.each(math.MaxUint64, func() {
		domain := d.hash()
		change, rest, err := membership.DecodeChange(d.rest)
		d.goOn(rest, err)
		r.Links = append(r.Links, Link{domain, change})
	})
	if d.failed || !bytes.Equal(r.Encode(), b) { // which refuses spare bytes and padded numbers
		return nil, errMalformed
	}
	return r, nil
}

// decoder reads fields from rest. After a failure it returns zero values.
type decoder struct {
	rest   []byte
	failed bool
}

func (d *decoder) fail() { d.rest, d.failed = nil, true }

// goOn continues behind what another decoder has read.
func (d *decoder) goOn(rest []byte, err error) {
	if d.rest = rest; err != nil {
		d.fail()
	}
}

func (d *decoder) number(most uint64) uint64 {
	v, size := binary.Uvarint(d.rest)
	if size <= 0 || v > most {
		d.fail()
		return 0
	}
	d.rest = d.rest[size:]
	return v
}

func (d *decoder) bytes(n int) (b []byte) {
	if len(d.rest) < n {
		d.fail()
		return make([]byte, n)
	}
	b, d.rest = d.rest[:n], d.rest[n:]
	return b
}

func (d *decoder) hash() (h merkle.Hash) { return merkle.Hash(d.bytes(len(h))) }

// each reads a count, and calls read so often.
func (d *decoder) each(most uint64, read func()) {
	for n := d.number(most); n > 0 && !d.failed; n-- {
		read()
	}
}

func (d *decoder) path() (path []merkle.Hash) {
	d.each(64, func() { path = append(path, d.hash()) })
	return path
}
