package event

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"reflect"
	"testing"
)

func TestRecoveryReportSignature(t *testing.T) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	domain := Domain{1}
	s := Stand{Creator: 2, Forgotten: true, Round: 300, State: [32]byte{4}, Random: [16]byte{5}, Next: Domain{6}, Without: []int{0, 5}}
	if err := s.Sign(key, domain); err != nil {
		t.Fatal(err)
	}
	got, rest, err := DecodeStand(append(s.Append(nil), 7))
	if err != nil || len(rest) != 1 || !reflect.DeepEqual(got, s) {
		t.Fatalf("got %+v, %d bytes behind it, %v", got, len(rest), err)
	}
	if !got.Verify(&key.PublicKey, domain) {
		t.Error("a stand does not verify after its passage")
	}
	if got.Verify(&key.PublicKey, Domain{2}) {
		t.Error("it verifies in another epoch")
	}
	for what, change := range map[string]func(*Stand){
		"creator":   func(s *Stand) { s.Creator++ },
		"forgotten": func(s *Stand) { s.Forgotten = false },
		"unsettled": func(s *Stand) { s.Unsettled = true },
		"waits":     func(s *Stand) { s.Waits = true },
		"next":      func(s *Stand) { s.Next = Domain{} },
		"round":     func(s *Stand) { s.Round++ },
		"state":     func(s *Stand) { s.State[31]++ },
		"random":    func(s *Stand) { s.Random[15]++ },
		"without":   func(s *Stand) { s.Without = []int{0} },
	} {
		changed := s
		if change(&changed); changed.Verify(&key.PublicKey, domain) {
			t.Errorf("it verifies with another %s", what)
		}
	}
}

func TestTruncatedReportsAreMalformed(t *testing.T) {
	s := Stand{Creator: 200, Waits: true, Round: 1, Without: []int{3, 4}}
	whole := s.Append(nil)
	for i := range whole {
		if _, _, err := DecodeStand(whole[:i]); err == nil {
			t.Errorf("%d of %d bytes are taken for a stand", i, len(whole))
		}
	}
	s.Without = []int{4, 3}
	if _, _, err := DecodeStand(s.Append(nil)); err == nil {
		t.Error("members out of order are taken")
	}
}
