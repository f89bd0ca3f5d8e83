package users

import (
	"testing"
	"unicode"
)

func TestNoCharacterRespellsANameWithOneSpelling(t *testing.T) {
	for r := range rune(unicode.MaxRune) {
		if normal := Normal(string(r)); normal != string(r) && HasOneSpelling(normal) {
			t.Errorf("%U is another spelling of %q", r, normal)
		}
	}
}
