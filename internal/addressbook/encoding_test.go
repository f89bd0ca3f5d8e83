package addressbook

import (
	"errors"
	"slices"
	"testing"
)

func TestDecodeTakesWhatEncodeWrote(t *testing.T) {
	book, _, err := Generate([]string{"192.0.2.1:19793", "node-b:1", "[2001:db8::1]:19793"})
	if err != nil {
		t.Fatal(err)
	}
	encoded := book.Encode()
	got, err := Decode(encoded)
	if err != nil || got.Hash() != book.Hash() || got.Members[1].Addr != "node-b:1" {
		t.Fatalf("got %v, %v", got, err)
	}
	for i := range encoded {
		if _, err := Decode(encoded[:i]); err == nil {
			t.Errorf("the first %d bytes are taken", i)
		}
		changed := slices.Clone(encoded)
		changed[i] ^= 1
		if got, err := Decode(changed); err == nil && got.Hash() == book.Hash() {
			t.Errorf("byte %d does not matter", i)
		}
	}
	if _, err := Decode(append(slices.Clone(encoded), 0)); err == nil {
		t.Error("a byte behind the book is taken")
	}
}

func TestCompareKeysIgnoresOrderAndAddresses(t *testing.T) {
	founding, _, err := Generate([]string{"a:1", "b:1", "c:1"})
	if err != nil {
		t.Fatal(err)
	}
	m := founding.Members
	edited := &Book{Members: []Member{{m[2].Key, "c:2"}, {m[0].Key, "a:1"}, {m[1].Key, "b:3"}}}
	if err := founding.CompareKeys(edited); err != nil {
		t.Error(err)
	}
}

func TestCompareKeysNamesOtherKeys(t *testing.T) {
	founding, _, err := Generate([]string{"a:1", "b:1"})
	if err != nil {
		t.Fatal(err)
	}
	other, _, err := Generate([]string{"b:1"})
	if err != nil {
		t.Fatal(err)
	}
	err = founding.CompareKeys(&Book{Members: []Member{founding.Members[0], other.Members[0]}})
	differ, ok := errors.AsType[*KeysError](err)
	if !ok || len(differ.Missing) != 1 || len(differ.Added) != 1 ||
		!differ.Missing[0].Equal(founding.Members[1].Key) || !differ.Added[0].Equal(other.Members[0].Key) {
		t.Errorf("got %v", err)
	}
}
