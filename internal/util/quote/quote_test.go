package quote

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
		io.WriteString(h, Text(string(r)))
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
		if got := List(texts); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
