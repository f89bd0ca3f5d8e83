package verify

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"math/big"
	"sync/atomic"

	"filippo.io/nistec"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

const (
	// tableAfter is the number of valid signatures after which a member's key gets a table of
	// precomputed multiples. Verifying that many costs more than building the table.
	tableAfter = 128
	// maxWidth is the largest digit width in bits (see table). It gives tables of 400 KiB. One more
	// bit would nearly double that, and save only 4 of 33 point additions.
	maxWidth = 8
	// maxPoints limits the number of curve points in the tables of all members, so that they take
	// at most 16 MiB.
	maxPoints = 16 << 20 / 96
)

// widthFor returns the largest digit width with which the tables of all members stay
// within maxPoints.
func widthFor(members int) int {
	for width := maxWidth; ; width-- {
		if rows, columns := shape(width); members*rows*columns <= maxPoints || width == 1 {
			return width
		}
	}
}

// signer is a member's key, with a precomputed table after tableAfter valid signatures.
//
// Concurrency: safe for use by many goroutines. While one builds the table, the others verify
// without it.
type signer struct {
	key   *ecdsa.PublicKey
	width int
	valid atomic.Uint64 // signatures that passed without a table
	table atomic.Pointer[table]
}

// signed reports whether the event's signature is this member's.
func (s *signer) signed(e *event.Event) bool {
	if t := s.table.Load(); t != nil {
		return t.verify(e.ID(), &e.Signature)
	}
	if !e.Verify(s.key) {
		return false
	}
	if s.valid.Add(1) == tableAfter {
		s.table.Store(newTable(s.key, s.width))
	}
	return true
}

var (
	order     = elliptic.P256().Params().N
	halfOrder = new(big.Int).Rsh(order, 1)
)

// table holds multiples of a public key Q. To multiply Q by a scalar, the scalar is split into
// digits of width bits; each digit then takes one point addition, and no doubling is needed. The
// timing depends on the inputs, which are all public. A table is immutable.
type table struct {
	width int                  // bits of a digit
	rows  [][]nistec.P256Point // rows[i][d-1] is d × 2^(i×width) × Q
}

// shape returns the dimensions of a table. Digits may be negative, which halves the columns but may
// cause a carry into a 257th bit.
func shape(width int) (rows, columns int) { return 256/width + 1, 1 << (width - 1) }

// newTable returns the table of a key, or nil if the key is not a point of P-256.
func newTable(key *ecdsa.PublicKey, width int) *table {
	encoded, err := key.Bytes()
	if err != nil {
		return nil
	}
	base, err := nistec.NewP256Point().SetBytes(encoded)
	if err != nil {
		return nil
	}
	t := &table{width: width}
	rows, columns := shape(width)
	for range rows {
		row := make([]nistec.P256Point, columns)
		row[0].Set(base)
		for d := 1; d < columns; d++ {
			row[d].Add(&row[d-1], base)
		}
		base.Double(&row[columns-1])
		t.rows = append(t.rows, row)
	}
	return t
}

// addMultiple adds k × Q to sum. The point addition needs no special cases: it also handles equal
// points, opposite points and infinity.
func (t *table) addMultiple(sum *nistec.P256Point, k *big.Int) {
	var negated nistec.P256Point
	carry := 0
	for i, row := range t.rows {
		digit := carry
		for b := range t.width {
			digit += int(k.Bit(i*t.width+b)) << b
		}
		carry = 0
		if digit > len(row) {
			digit, carry = digit-2*len(row), 1
		}
		switch {
		case digit > 0:
			sum.Add(sum, &row[digit-1])
		case digit < 0:
			sum.Add(sum, negated.Negate(&row[-digit-1]))
		}
	}
}

// verify is ECDSA verification (FIPS 186-5, 6.4.2), and also requires s to be at most half the
// group order. It must agree with [event.Event.Verify] on every input: nodes that disagree on one
// signature build different graphs.
func (t *table) verify(hash event.ID, sig *event.Signature) bool {
	var r, s, w, u, product, quotient big.Int
	r.SetBytes(sig[:32])
	s.SetBytes(sig[32:])
	if r.Sign() == 0 || r.Cmp(order) >= 0 || s.Sign() == 0 || s.Cmp(halfOrder) > 0 {
		return false
	}
	w.ModInverse(&s, order)

	quotient.QuoRem(product.Mul(u.SetBytes(hash[:]), &w), order, &u)
	sum, err := nistec.NewP256Point().ScalarBaseMult(u.FillBytes(make([]byte, 32)))
	if err != nil {
		return false
	}
	quotient.QuoRem(product.Mul(&r, &w), order, &u)
	t.addMultiple(sum, &u)

	x, err := sum.BytesX() // fails at infinity
	return err == nil && u.Mod(u.SetBytes(x), order).Cmp(&r) == 0
}
