package verify

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"math/big"
	"math/rand/v2"
	"testing"

	"filippo.io/nistec"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

func bytesOf(k *big.Int) []byte         { return k.FillBytes(make([]byte, 32)) }
func plus(k *big.Int, d int64) *big.Int { return new(big.Int).Add(k, big.NewInt(d)) }
func power(bits int) *big.Int           { return new(big.Int).Lsh(big.NewInt(1), uint(bits)) }
func reduced(k *big.Int) *big.Int       { return new(big.Int).Mod(k, order) }
func negative(k *big.Int) *big.Int      { return reduced(new(big.Int).Neg(k)) }
func times(a, b *big.Int) *big.Int      { return reduced(new(big.Int).Mul(a, b)) }
func over(a, b *big.Int) *big.Int       { return times(a, new(big.Int).ModInverse(b, order)) }
func timesG(k *big.Int) *nistec.P256Point {
	return must(nistec.NewP256Point().ScalarBaseMult(bytesOf(k)))
}
func xOf(p *nistec.P256Point) *big.Int { return new(big.Int).SetBytes(must(p.BytesX())) }

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func scalar(random *rand.ChaCha8) *big.Int {
	var b [32]byte
	random.Read(b[:])
	return reduced(new(big.Int).SetBytes(b[:]))
}

// pair verifies with a table and with crypto/ecdsa.
type pair struct {
	t     *testing.T
	key   *ecdsa.PublicKey
	table *table
}

func newPair(t *testing.T, q *nistec.P256Point, width int) pair {
	key := must(ecdsa.ParseUncompressedPublicKey(elliptic.P256(), q.Bytes()))
	return pair{t, key, newTable(key, width)}
}

// accepts returns the verdict of both, and ends the test if they differ.
func (p pair) accepts(hash, r, s *big.Int) bool {
	p.t.Helper()
	sig := event.Signature(append(bytesOf(r), bytesOf(s)...))
	want := new(big.Int).Lsh(s, 1).Cmp(order) < 0 && ecdsa.Verify(p.key, bytesOf(hash), r, s)
	if got := p.table.verify(event.ID(bytesOf(hash)), &sig); got != want {
		p.t.Fatalf("width %d, key %x, hash %x, r %x, s %x: %v, want %v",
			p.table.width, must(p.key.Bytes()), hash, r, s, got, want)
	}
	return want
}

// valid demands that exactly one of the signature's two forms passes.
func (p pair) valid(hash, r, s *big.Int) {
	p.t.Helper()
	if p.accepts(hash, r, s) == p.accepts(hash, r, negative(s)) {
		p.t.Fatalf("hash %x, r %x, s %x is not a valid signature", hash, r, s)
	}
}

func TestTableAgreesOnRandomSignatures(t *testing.T) {
	random := rand.NewChaCha8([32]byte{1})
	for width := 1; width <= maxWidth; width++ {
		d := scalar(random)
		p := newPair(t, timesG(d), width)
		for range 50 {
			hash, k := scalar(random), scalar(random)
			r := reduced(xOf(timesG(k)))
			s := over(new(big.Int).Add(hash, times(r, d)), k)
			p.valid(hash, r, s)
			damaged := []*big.Int{hash, r, s}[random.Uint64()%3]
			damaged.Xor(damaged, power(int(random.Uint64()%256)))
			if p.accepts(hash, r, s) || p.accepts(hash, r, negative(s)) {
				t.Fatal("a damaged signature passed")
			}
		}
	}
}

// FuzzTable signs with the given key and nonce, and then flips the given bits of the signature.
func FuzzTable(f *testing.F) {
	f.Add([]byte{1}, []byte{1}, []byte{}, []byte{}, uint8(0))
	f.Add(bytesOf(plus(order, -1)), bytesOf(halfOrder), bytesOf(order), []byte{1}, uint8(maxWidth-1))
	f.Fuzz(func(t *testing.T, key, nonce, message, flips []byte, width uint8) {
		number := func(b []byte) *big.Int { return new(big.Int).SetBytes(b[:min(len(b), 32)]) }
		d, k, hash := reduced(number(key)), reduced(number(nonce)), number(message)
		if d.Sign() == 0 || k.Sign() == 0 {
			return
		}
		p, r := newPair(t, timesG(d), 1+int(width)%maxWidth), reduced(xOf(timesG(k)))
		s := over(new(big.Int).Add(hash, times(r, d)), k)
		if s.Sign() != 0 {
			p.valid(hash, r, s)
		}
		p.accepts(hash, r, new(big.Int).Xor(s, number(flips)))
		p.accepts(hash, new(big.Int).Xor(r, number(flips)), s)
	})
}

// A member can choose its key so that any hash, r and s are a signature: Q = (sR − hash×G) / r.
func TestTableAgreesOnEdgeValues(t *testing.T) {
	zero, one, last := big.NewInt(0), big.NewInt(1), plus(power(256), -1)
	edges := []*big.Int{zero, one, halfOrder, plus(halfOrder, 1), plus(order, -1), order, plus(order, 1), last}
	// nearest returns the first point whose x is met in such steps.
	nearest := func(x *big.Int, step int64) *nistec.P256Point {
		for {
			x = plus(x, step)
			if p, err := nistec.NewP256Point().SetBytes(append([]byte{2}, bytesOf(x)...)); err == nil {
				return p
			}
		}
	}
	for _, point := range []*nistec.P256Point{
		nearest(zero, 1), nearest(order, -1), nearest(order, 1), nearest(elliptic.P256().Params().P, -1),
	} {
		r := reduced(xOf(point))
		for _, hash := range edges {
			for _, s := range []*big.Int{one, halfOrder} {
				q := must(nistec.NewP256Point().ScalarMult(point, bytesOf(over(s, r))))
				p := newPair(t, q.Add(q, timesG(negative(over(hash, r)))), 4)
				p.valid(hash, r, s)
				if unreduced := new(big.Int).Add(r, order); unreduced.BitLen() <= 256 {
					p.accepts(hash, unreduced, s)
				}
				for _, edge := range edges {
					p.accepts(hash, edge, s)
					p.accepts(hash, r, edge)
					p.accepts(hash, edge, edge)
				}
			}
		}
	}
}

// Verification computes u1×G + u2×Q. These scalars make a partial or the whole sum infinite, or an
// addition a doubling, and have digits at the ends of their range.
func TestTableAgreesOnExceptionalSums(t *testing.T) {
	random := rand.NewChaCha8([32]byte{2})
	one := big.NewInt(1)
	for _, width := range []int{4, 7, 8, maxWidth} {
		for _, d := range []*big.Int{one, plus(order, -1), scalar(random)} {
			p := newPair(t, timesG(d), width)
			half := power(width - 1)
			for _, u2 := range []*big.Int{
				one, half, plus(half, 1), plus(power(width), 1), power(255),
				plus(power(255), -1), plus(order, -1), scalar(random),
			} {
				for _, u1 := range []*big.Int{big.NewInt(0), d, negative(d), times(u2, d), negative(times(u2, d))} {
					want := timesG(reduced(new(big.Int).Add(u1, times(u2, d))))
					sum := timesG(u1)
					if p.table.addMultiple(sum, u2); sum.Equal(want) != 1 {
						t.Fatalf("width %d, d %x, u1 %x, u2 %x: wrong sum", width, d, u1, u2)
					}
					if want.IsInfinity() == 0 {
						r := reduced(xOf(want))
						p.valid(times(u1, over(r, u2)), r, over(r, u2))
					} else if p.accepts(u1, u2, one) {
						t.Fatal("a sum at infinity passed")
					}
				}
			}
		}
	}
}

func TestTablesAreBuiltForActiveMembersOnly(t *testing.T) {
	a, b := newKey(t), newKey(t)
	v := NewVerifier([]*ecdsa.PublicKey{&a.PublicKey, &b.PublicKey})
	for i := range tableAfter + 10 {
		if built := v.signers[0].table.Load() != nil; built != (i >= tableAfter) {
			t.Fatalf("table after %d signatures: %v", i, built)
		}
		good := signedEvent(t, a, 0)
		got := v.Valid([]*event.Event{signedEvent(t, b, 0), good, signedEvent(t, a, 1)})
		if len(got) != 1 || got[0] != good {
			t.Fatalf("passed: %v", got)
		}
	}
	if v.signers[1].table.Load() != nil {
		t.Error("forged signatures caused a table")
	}
}

func TestTablesAreBounded(t *testing.T) {
	for members := 1; members <= 256; members++ {
		width := widthFor(members)
		if rows, columns := shape(width); members*rows*columns > maxPoints || width < 4 {
			t.Errorf("%d members get digits of %d bits", members, width)
		}
	}
}

func BenchmarkVerify(b *testing.B) {
	key := newKey(b)
	events := make([]*event.Event, 512)
	for i := range events {
		events[i] = signedEvent(b, key, 0)
	}
	run := func(name string, verify func(*event.Event) bool) {
		b.Run(name, func(b *testing.B) {
			for i := 0; b.Loop(); i++ {
				if !verify(events[i%len(events)]) {
					b.Fatal("refused")
				}
			}
		})
	}
	few, many := newTable(&key.PublicKey, widthFor(4)), newTable(&key.PublicKey, widthFor(256))
	run("ecdsa", func(e *event.Event) bool { return e.Verify(&key.PublicKey) })
	run("4 members", func(e *event.Event) bool { return few.verify(e.ID(), &e.Signature) })
	run("256 members", func(e *event.Event) bool { return many.verify(e.ID(), &e.Signature) })
}
