package hint

import "strings"

// OnTypo adds to an error about a name that does not exist which of the existing ones may have been meant, if one is near.
func OnTypo(err error, prefix, typed string, names []string) error {
	if meant := closest(typed, names); meant != "" {
		return With(err, "did you mean %s%s?", prefix, meant)
	}
	return err
}

// closest returns which of the words somebody may have meant who typed another one, "" if none is near: one letter in three may be
// wrong, and an end may be missing.
func closest(typed string, words []string) string {
	if len(typed) < 2 {
		return ""
	}
	typed = strings.ToLower(typed)
	best, least := "", min((len(typed)+2)/3, 3)+1
	for _, word := range words {
		d := distance(typed, strings.ToLower(word))
		if len(typed) > 2 && strings.HasPrefix(word, typed) {
			d = min(d, 1)
		}
		if d < least {
			best, least = word, d
		}
	}
	return best
}

// distance returns how many letters have to be put in, left out or changed to make a of b (Levenshtein's distance).
func distance(a, b string) int {
	row := make([]int, len(b)+1) // from the part of a so far to each beginning of b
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
