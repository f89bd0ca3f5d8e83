package event

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"reflect"
	"testing"
)

func TestLevelPromiseSignature(t *testing.T) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	domain := Domain{1}
	w := LevelPromise{Creator: 2, Level: 7, Time: 1_700_000_000e9, Without: []int{0, 5}}
	if err := w.Sign(key, domain); err != nil {
		t.Fatal(err)
	}
	got, rest, err := DecodeLevelPromise(append(w.Append(nil), 7))
	if err != nil || len(rest) != 1 || !reflect.DeepEqual(got, w) {
		t.Fatalf("got %+v, %d bytes behind it, %v", got, len(rest), err)
	}
	if !got.Verify(&key.PublicKey, domain) {
		t.Error("a word does not verify after its passage")
	}
	if got.Verify(&key.PublicKey, Domain{2}) {
		t.Error("it verifies in another cluster")
	}
	for what, change := range map[string]func(*LevelPromise){
		"creator": func(w *LevelPromise) { w.Creator++ },
		"level":   func(w *LevelPromise) { w.Level++ },
		"time":    func(w *LevelPromise) { w.Time++ },
		"without": func(w *LevelPromise) { w.Without = []int{0} },
	} {
		changed := w
		if change(&changed); changed.Verify(&key.PublicKey, domain) {
			t.Errorf("it verifies with another %s", what)
		}
	}
}

func TestTruncatedPromisesAreMalformed(t *testing.T) {
	w := LevelPromise{Creator: 200, Level: 6, Time: 1, Without: []int{3, 4}}
	whole := w.Append(nil)
	for i := range whole {
		if _, _, err := DecodeLevelPromise(whole[:i]); err == nil {
			t.Errorf("%d of %d bytes are taken for a word", i, len(whole))
		}
	}
	w.Without = []int{4, 3}
	if _, _, err := DecodeLevelPromise(w.Append(nil)); err == nil {
		t.Error("members out of order are taken")
	}
}
