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
	s := RecoveryReport{
		Creator:   2,
		Forgotten: true,
		Round:     300,
		State:     [32]byte{4},
		Random:    [16]byte{5},
		Next:      Domain{6},
		Without:   []int{0, 5},
	}
	if err := s.Sign(key, domain); err != nil {
		t.Fatal(err)
	}
	got, rest, err := DecodeRecoveryReport(append(s.Append(nil), 7))
	if err != nil || len(rest) != 1 || !reflect.DeepEqual(got, s) {
		t.Fatalf("got %+v, %d bytes behind it, %v", got, len(rest), err)
	}
	if !got.Verify(&key.PublicKey, domain) {
		t.Error("a stand does not verify after its passage")
	}
	if got.Verify(&key.PublicKey, Domain{2}) {
		t.Error("it verifies in another epoch")
	}
	for what, change := range map[string]func(*RecoveryReport){
		"creator":   func(s *RecoveryReport) { s.Creator++ },
		"forgotten": func(s *RecoveryReport) { s.Forgotten = false },
		"unsettled": func(s *RecoveryReport) { s.Unsettled = true },
		"waits":     func(s *RecoveryReport) { s.Waits = true },
		"next":      func(s *RecoveryReport) { s.Next = Domain{} },
		"round":     func(s *RecoveryReport) { s.Round++ },
		"state":     func(s *RecoveryReport) { s.State[31]++ },
		"random":    func(s *RecoveryReport) { s.Random[15]++ },
		"without":   func(s *RecoveryReport) { s.Without = []int{0} },
	} {
		changed := s
		if change(&changed); changed.Verify(&key.PublicKey, domain) {
			t.Errorf("it verifies with another %s", what)
		}
	}
}

func TestTruncatedReportsAreMalformed(t *testing.T) {
	s := RecoveryReport{Creator: 200, Waits: true, Round: 1, Without: []int{3, 4}}
	whole := s.Append(nil)
	for i := range whole {
		if _, _, err := DecodeRecoveryReport(whole[:i]); err == nil {
			t.Errorf("%d of %d bytes are taken for a stand", i, len(whole))
		}
	}
	s.Without = []int{4, 3}
	if _, _, err := DecodeRecoveryReport(s.Append(nil)); err == nil {
		t.Error("members out of order are taken")
	}
}
