// Package unicode15 quotes and normalizes texts by Unicode 15, as released nodes do.
//
// The verb %q and package norm go by the compiler's Unicode version. Results that are stored, or that
// nodes compare, must not change with it.
package unicode15

import (
	"strconv"
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"
	"golang.org/x/text/unicode/rangetable"
)

var known = rangetable.Assigned("15.0.0")

// Knows reports whether s has no later character.
func Knows(s string) bool {
	return !strings.ContainsFunc(s, func(r rune) bool { return !unicode.Is(known, r) })
}

// Quote returns s as a string literal of Go, in which later characters are escaped.
func Quote(s string) string {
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

// QuoteList returns the literals of some texts in brackets, separated by spaces.
func QuoteList(texts []string) string {
	quoted := make([]string, len(texts))
	for i, s := range texts {
		quoted[i] = Quote(s)
	}
	return "[" + strings.Join(quoted, " ") + "]"
}

// NFC returns s in the normal form NFC. Later characters stay as they are, and combine with nothing.
func NFC(s string) string {
	if norm.NFC.QuickSpanString(s) == len(s) {
		return s
	}

	var b strings.Builder
	start := 0
	for i, r := range s {
		if !unicode.Is(known, r) {
			// Without the space, an invalid byte near the cut would pass for an unfinished character.
			b.WriteString(strings.TrimSuffix(norm.NFC.String(s[start:i]+" "), " "))
			b.WriteRune(r)
			start = i + len(string(r))
		}
	}
	return b.String() + norm.NFC.String(s[start:])
}
