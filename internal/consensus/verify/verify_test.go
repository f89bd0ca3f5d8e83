package verify

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"math/big"
	"slices"
	"testing"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

func newKey(t testing.TB) *ecdsa.PrivateKey {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	return key
}

// signedEvent returns an event with a random nonce in its signature, so no Verifier remembers it.
func signedEvent(t testing.TB, key *ecdsa.PrivateKey, creator int) *event.Event {
	t.Helper()
	e := &event.Event{Creator: creator, Seq: 1, BirthRound: 1}
	if err := e.Seal(event.Domain{}); err != nil {
		t.Fatal(err)
	}
	r, s, err := ecdsa.Sign(rand.Reader, key, idBytes(e))
	if err != nil {
		t.Fatal(err)
	}
	if s.Cmp(halfOrder) > 0 {
		s = negative(s)
	}
	e.Signature = event.Signature(append(bytesOf(r), bytesOf(s)...))
	return e
}

func TestOnlySignedEventsAreValid(t *testing.T) {
	a, b := newKey(t), newKey(t)
	v := NewVerifier([]*ecdsa.PublicKey{&a.PublicKey, &b.PublicKey})
	good := signedEvent(t, a, 0)
	forged := *good
	forged.Signature[5]++
	foreign := signedEvent(t, a, 1)
	stranger := signedEvent(t, a, 2)

	// A forged signature is refused both before and after the valid one, and does not block it. A
	// signature that passed once passes again.
	got := v.Valid([]*event.Event{&forged, good, foreign, &forged, stranger, good})
	if len(got) != 2 || got[0] != good || got[1] != good {
		t.Errorf("passed: %v", got)
	}
	if bad := v.Refused.Load(); bad != 4 {
		t.Errorf("counted %d bad signatures, want 4", bad)
	}
}

// Nodes may hold different signatures of one event: each passes by itself. The second form of a
// signature, which anybody can make of the first, does not.
func TestEverySignatureIsValidButHighS(t *testing.T) {
	key := newKey(t)
	v := NewVerifier([]*ecdsa.PublicKey{&key.PublicKey})
	first := signedEvent(t, key, 0)
	second := *first
	if err := second.Sign(key); err != nil {
		t.Fatal(err)
	}
	if first.Signature == second.Signature {
		t.Fatal("two signatures are the same")
	}
	high := *first
	s := new(big.Int).SetBytes(high.Signature[32:])
	s.Sub(elliptic.P256().Params().N, s).FillBytes(high.Signature[32:])
	if r := new(big.Int).SetBytes(high.Signature[:32]); !ecdsa.Verify(&key.PublicKey, idBytes(&high), r, s) {
		t.Fatal("the second form is no signature at all")
	}
	want := []*event.Event{first, &second}
	if got := v.Valid([]*event.Event{&high, first, &high, &second}); !slices.Equal(got, want) {
		t.Errorf("%d events passed, want the two of low s", len(got))
	}
}

func idBytes(e *event.Event) []byte {
	id := e.ID()
	return id[:]
}

// A large batch keeps its order, and forged events are removed from any position.
func TestLargeBatchKeepsItsOrder(t *testing.T) {
	key := newKey(t)
	v := NewVerifier([]*ecdsa.PublicKey{&key.PublicKey})
	var events, want []*event.Event
	for i := range 5*batchSize + 1 {
		e := signedEvent(t, key, 0)
		if i%7 == 0 {
			e.Signature[5]++
		} else {
			want = append(want, e)
		}
		events = append(events, e)
	}
	if got := v.Valid(events); !slices.Equal(got, want) {
		t.Errorf("%d events passed, want %d, in order", len(got), len(want))
	}
}

func TestTheOldestAreForgotten(t *testing.T) {
	var m cache[int]
	const many = 5 * cacheSize
	for i := range many {
		m.add(i)
	}
	if len(m.recent)+len(m.older) > 2*cacheSize {
		t.Errorf("%d are remembered", len(m.recent)+len(m.older))
	}
	if m.has(0) || !m.has(many-1) || !m.has(many-cacheSize) {
		t.Error("others than the oldest are forgotten")
	}
}

// In an outline a member can sign the ID of an event that it has forged in the name of another one.
func TestASignatureIsRememberedWithItsSigner(t *testing.T) {
	liar, victim := newKey(t), newKey(t)
	v := NewVerifier([]*ecdsa.PublicKey{&liar.PublicKey, &victim.PublicKey})
	forged := signedEvent(t, liar, 1)
	outline := *forged
	outline.Creator = 0
	if len(v.Valid([]*event.Event{&outline})) != 1 {
		t.Fatal("the liar's own signature is refused")
	}
	if len(v.Valid([]*event.Event{forged})) != 0 {
		t.Error("the forged event passes")
	}
}
