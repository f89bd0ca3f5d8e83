// Package hint attaches advice to an error: what the user can do about it.
package hint

import (
	"errors"
	"fmt"
	"strings"
)

type hinted struct {
	error
	hint string
}

func (e *hinted) Unwrap() error { return e.error }

// Hint returns what to do about the error.
func (e *hinted) Hint() string { return e.hint }

// With returns the error with a hint.
func With(err error, format string, args ...any) error {
	return &hinted{err, fmt.Sprintf(format, args...)}
}

// On returns the error with a hint if it is or wraps the cause, and else unchanged.
func On(err, cause error, format string, args ...any) error {
	if errors.Is(err, cause) {
		return With(err, format, args...)
	}
	return err
}

// Of returns the hint of an error, "" if it has none.
func Of(err error) string {
	type hinted interface {
		error
		Hint() string
	}
	if e, ok := errors.AsType[hinted](err); ok {
		return e.Hint()
	}
	return ""
}

// OnTypo adds the hint "did you mean ...?" to an error about an unknown name, if one of the names
// is similar to the typed one.
func OnTypo(err error, prefix, typed string, names []string) error {
	if meant := closest(typed, names); meant != "" {
		return With(err, "did you mean %s%s?", prefix, meant)
	}
	return err
}

// closest returns the word that is most similar to the typed one, or "" if none is similar. One
// letter in three may be wrong, or the end may be missing.
func closest(typed string, words []string) string {
	if len(typed) < 2 {
		return ""
	}
	typed = strings.ToLower(typed)
	best, least := "", min((len(typed)+2)/3, 3)+1
	for _, word := range words {
		d := Distance(typed, strings.ToLower(word))
		if len(typed) > 2 && strings.HasPrefix(word, typed) {
			d = min(d, 1)
		}

		// Of several completions, the shortest is closest.
		shorter := d == least && strings.HasPrefix(word, typed) && len(word) < len(best)
		if d < least || shorter && strings.HasPrefix(best, typed) {
			best, least = word, d
		}
	}
	return best
}

// Distance returns the Levenshtein distance: how many letters must be inserted, deleted or changed
// to turn a into b.
func Distance(a, b string) int {
	row := make([]int, len(b)+1) // distances from the prefix of a read so far to each prefix of b
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0]++
		for j := range len(b) {
			changed := diagonal
			if a[i] != b[j] {
				changed++
			}
			diagonal = row[j+1]
			row[j+1] = min(changed, row[j]+1, row[j+1]+1)
		}
	}
	return row[len(b)]
}
