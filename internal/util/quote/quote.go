// Package quote quotes texts for hashes that are stored, or that nodes compare.
//
// The verb %q escapes the characters that its Go release does not know, so its result changes with the
// compiler. This package always gives what %q gave with Unicode 15.
package quote

import (
	"strconv"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/rangetable"
)

var known = rangetable.Assigned("15.0.0")

// Text returns s as a string literal of Go.
func Text(s string) string {
	var b strings.Builder
	for _, r := range strconv.Quote(s) {
		if unicode.Is(known, r) {
			b.WriteRune(r)
		} else {
			b.WriteString(strings.Trim(strconv.QuoteRuneToASCII(r), "'"))
		}
	}
	return b.String()
}

// List returns the literals of some texts in brackets, separated by spaces.
func List(texts []string) string {
	quoted := make([]string, len(texts))
	for i, s := range texts {
		quoted[i] = Text(s)
	}
	return "[" + strings.Join(quoted, " ") + "]"
}
