package codec

import (
	"errors"
	"io"
	"math"
	"testing"
)

func TestDecoderReadsFieldsInOrder(t *testing.T) {
	d := NewDecoder([]byte{7, 0x80, 1, 2, 'h', 'i', 'a', 'b', 2, 4, 5, 9}, ErrMalformed)
	b, v, block, fixed, sum := d.Byte(), d.Uvarint(), d.Block(2), d.Fixed(2), uint64(0)
	d.Each(2, func() { sum += d.AtMost(5) })
	if b != 7 || v != 128 || string(block) != "hi" || string(fixed) != "ab" ||
		sum != 9 || len(d.Rest) != 1 || d.Err != nil {
		t.Fatal(b, v, block, fixed, sum, d)
	}
}

func TestDecoderKeepsItsFirstError(t *testing.T) {
	for name, read := range map[string]func(*Decoder){
		"a padded varint":         func(d *Decoder) { d.Byte(); d.Uvarint() },
		"a number over its limit": func(d *Decoder) { d.AtMost(2) },
		"a block over its limit":  func(d *Decoder) { d.Block(2) },
		"a block cut short":       func(d *Decoder) { d.Fixed(3); d.Block(math.MaxUint64) },
		"a field cut short":       func(d *Decoder) { d.Fixed(6) },
		"another decoder's error": func(d *Decoder) { d.Resume(nil, io.EOF) },
	} {
		d := NewDecoder([]byte{3, 0x81, 0, 2, 1}, ErrMalformed)
		read(&d)
		first := d.Err
		if !errors.Is(first, ErrMalformed) {
			t.Fatalf("%s: %v", name, first)
		}
		d.Each(9, func() { t.Errorf("%s: a list is read after the error", name) })
		d.Resume([]byte{1}, nil)
		if d.Byte() != 0 || d.Uvarint() != 0 || d.Block(9) != nil ||
			string(d.Fixed(2)) != "\x00\x00" || !errors.Is(d.Err, first) {
			t.Errorf("%s: reads go on after the error: %+v", name, d)
		}
	}
}
