package leaf

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"github.com/foxmq/foxmq/internal/util/codec"
	"github.com/foxmq/foxmq/internal/util/merkle"
)

// The first byte of an item holds its kind in the three lowest bits, the QoS in the next two, and
// these flags.
const (
	kindMask   = 7
	qosShift   = 3
	flagRetain = 1 << 5
	flagExpiry = 1 << 6
	flagsEnd   = 1 << 7
)

// The byte after a message's metadata (see appendEnvelope) says whether the content follows in full
// or only as a hash.
const (
	formWhole = iota
	formErased
)

// Append appends the entry's encoding.
func (e *Entry) Append(dst []byte) []byte {
	dst = e.appendStamp(dst, uint64(len(e.Items)))
	for i := range e.Items {
		it := &e.Items[i]
		dst = it.appendEnvelope(dst)
		if it.Kind != Message {
			continue
		}

		if it.Erased {
			dst = append(dst, formErased)
			dst = append(dst, it.Content[:]...)
		} else {
			dst = append(dst, formWhole)
			dst = append(dst, it.Salt[:]...)
			dst = appendBlock(dst, it.Properties)
			dst = appendBlock(dst, it.Payload)
		}
	}
	return dst
}

// appendStamp appends the start of an entry's encoding: time, event, gaps and the number of items.
func (e *Entry) appendStamp(dst []byte, count uint64) []byte {
	dst = binary.BigEndian.AppendUint64(dst, uint64(e.Time))
	dst = append(dst, e.Event[:]...)
	dst = binary.AppendUvarint(dst, uint64(e.Gaps))
	return binary.AppendUvarint(dst, count)
}

// appendEnvelope appends an item's metadata, such as client ID and topic. This is the part of an
// item that cannot be erased.
func (it *Item) appendEnvelope(dst []byte) []byte {
	flags := byte(it.Kind) | it.QoS<<qosShift
	if it.Retain {
		flags |= flagRetain
	}
	if it.HasExpiry {
		flags |= flagExpiry
	}

	dst = append(dst, flags)
	dst = binary.AppendUvarint(dst, uint64(it.Node))
	dst = appendBlock(dst, it.ClientID)
	dst = appendBlock(dst, it.User)
	if it.Kind != Message {
		return dst
	}

	dst = binary.AppendUvarint(dst, uint64(it.Number))
	dst = appendBlock(dst, it.Topic)
	if it.HasExpiry {
		dst = binary.AppendUvarint(dst, uint64(it.Expiry))
	}
	return dst
}

func appendBlock[T string | []byte](dst []byte, b T) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(b)))
	return append(dst, b...)
}

// HeadSize is the length of an encoded Head in bytes.
const HeadSize = 8 + 8 + len(merkle.Hash{})

// Append appends the head's encoding.
func (h Head) Append(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint64(dst, h.First)
	dst = binary.BigEndian.AppendUint64(dst, h.Last)
	return append(dst, h.Root[:]...)
}

// DecodeHead reads a head.
func DecodeHead(b [HeadSize]byte) Head {
	return Head{
		First: binary.BigEndian.Uint64(b[:]),
		Last:  binary.BigEndian.Uint64(b[8:]),
		Root:  merkle.Hash(b[16:]),
	}
}

// ErrMalformed is the error of Decode.
var ErrMalformed = errors.New("malformed entry of the stream")

// Decode reads an entry from the start of b and returns the remaining bytes. It accepts only what
// Append writes. It reuses the memory of e.Items; properties and payloads refer to b.
func (e *Entry) Decode(b []byte) ([]byte, error) { return e.decode(b, math.MaxUint32) }

// DecodeMessage decodes an entry, and fails unless its only item is a message that is not erased.
func (e *Entry) DecodeMessage(b []byte) ([]byte, error) {
	rest, err := e.decode(b, 1)
	if err != nil || len(e.Items) == 0 || e.Items[0].Kind != Message || e.Items[0].Erased {
		return nil, ErrMalformed
	}
	return rest, nil
}

func (e *Entry) decode(b []byte, maxItems uint64) ([]byte, error) {
	d := newDecoder(b)
	count := d.stamp(e, maxItems)

	// The items are not cleared, so that their strings can be reused.
	e.Items = e.Items[:0]
	for ; count > 0 && d.Err == nil; count-- {
		e.Items = slices.Grow(e.Items, 1)[:len(e.Items)+1]
		d.item(&e.Items[len(e.Items)-1])
	}
	return d.Rest, d.Err
}

// decoder adds the fields of entries to a codec.Decoder.
type decoder struct{ codec.Decoder }

func newDecoder(b []byte) decoder { return decoder{codec.NewDecoder(b, ErrMalformed)} }

// stamp reads what appendStamp wrote, and returns the number of items.
func (d *decoder) stamp(e *Entry, maxItems uint64) uint64 {
	e.Time = int64(binary.BigEndian.Uint64(d.Fixed(8)))
	d.fill(e.Event[:])
	e.Gaps = int64(d.Uvarint())
	return d.AtMost(maxItems)
}

// item decodes the next item, and overwrites all fields of its argument.
func (d *decoder) item(it *Item) {
	previousTopic := it.Topic
	flags := byte(d.AtMost(flagsEnd - 1))
	*it = Item{
		Node:     int(d.AtMost(math.MaxUint16)),
		ClientID: d.text(it.ClientID),
		User:     d.text(it.User),
	}

	// The start or end of a connection has no flags and no further fields.
	it.Kind = Kind(flags)
	if it.Kind > Message && it.Kind <= Dismissed {
		return
	}

	it.Kind = Kind(flags & kindMask)
	it.QoS = flags >> qosShift & 3
	it.Retain = flags&flagRetain != 0
	it.HasExpiry = flags&flagExpiry != 0
	if it.Kind != Message {
		d.Fail("unknown kind of item")
	}
	if it.QoS == 3 {
		d.Fail("QoS 3 is invalid")
	}

	it.Number = uint32(d.AtMost(math.MaxUint32))
	it.Topic = d.text(previousTopic)
	if it.HasExpiry {
		it.Expiry = uint32(d.AtMost(math.MaxUint32))
	}

	it.Erased = d.AtMost(formErased) == formErased
	if it.Erased {
		d.fill(it.Content[:])
		return
	}

	d.fill(it.Salt[:])
	it.Properties = d.block()
	it.Payload = d.block()
}

func (d *decoder) fill(b []byte) { copy(b, d.Fixed(len(b))) }

// block reads bytes that are preceded by their length. It returns nil if the length is 0.
func (d *decoder) block() []byte {
	b := d.Block(math.MaxInt32)
	if len(b) > 0 {
		return b
	}
	return nil
}

// text reads a string. If it equals the argument previous, which is common, text returns previous
// and does not allocate.
func (d *decoder) text(previous string) string {
	b := d.block()
	if string(b) != previous {
		return string(b)
	}
	return previous
}
