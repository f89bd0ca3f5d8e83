package unicode15

import (
	"crypto/sha256"
	"fmt"
	"io"
	"testing"
	"unicode"
)

func TestEveryCharacterIsQuotedAsWithUnicode15(t *testing.T) {
	// The hash of the same loop with %q, compiled by Go 1.26.
	const want = "43460c814caca9055af7a71b085e6205c04368606859e4e2f15c24e6cee19a0c"

	h := sha256.New()
	for r := range unicode.MaxRune + 1 {
		io.WriteString(h, Quote(string(r)))
	}
	if got := fmt.Sprintf("%x", h.Sum(nil)); got != want {
		t.Errorf("the hash is %s", got)
	}
}

func TestAListEscapesOnlyWhatUnicode15CannotPrint(t *testing.T) {
	for want, texts := range map[string][]string{
		`[]`:                       nil,
		`["rené" "" "\"\n\xff"]`:   {"rené", "", "\"\n\xff"},
		`["a\U0001fae9" "\u0897"]`: {"a\U0001fae9", "\u0897"},
	} {
		if got := QuoteList(texts); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestTheNormalFormIsThatOfUnicode15(t *testing.T) {
	// The hash of the same loop with package norm, compiled by Go 1.26.
	const want = "3d9a9b3043957a392e1f164f6d7672b69b0f34349d5173a5c206ebde592c0806"

	h := sha256.New()
	for r := range rune(0x20000) { // the planes that have combining marks
		c := string(r)
		io.WriteString(h, NFC("e\u0301"+c+"\u0323"+c+c+"\u0307\xff"))
	}
	if got := fmt.Sprintf("%x", h.Sum(nil)); got != want {
		t.Errorf("the hash is %s", got)
	}
}

func TestAnInvalidByteKeepsNothingFromBeingNormalized(t *testing.T) {
	if got := NFC("\xf0\u0344\u0378"); got != "\xf0\u0308\u0301\u0378" {
		t.Errorf("got %+q", got)
	}
}
