package sources

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// clockSkew is how far the clock of the tokens' issuer may be ahead.
const clockSkew = 10 * time.Second

// requirement is what the configuration requires of one claim.
type requirement struct {
	path []string // of names, for a claim within others
	want template
}

// readRequirements reads the table claims, or a table within it.
func (t *table) readRequirements(path []string, claims map[string]any) (all []requirement, err error) {
	for _, name := range slices.Sorted(maps.Keys(claims)) {
		d := requirement{path: append(slices.Clone(path), name)}
		switch want := claims[name].(type) {
		case string, bool, int64, float64:
			d.want = template(fmt.Sprint(want))
			all, err = append(all, d), d.want.check()
		case map[string]any:
			inner, err := t.readRequirements(d.path, want)
			if err != nil {
				return nil, err
			}
			all = append(all, inner...)
		default:
			err = errors.New("want a text, a number, true or false")
		}
		if err != nil {
			return nil, t.fail("claims."+d.name(), "%w", err)
		}
	}
	return all, nil
}

func (d *requirement) name() string { return strings.Join(d.path, ".") }

// check returns ErrWrong unless the claim has the wanted value, or is a list that contains it. The error quotes the unfilled template,
// since the filled one may contain a credential.
func (d *requirement) check(claims map[string]any, l *Login) error {
	var claim any = claims
	for _, name := range d.path {
		claim = claimIn(claim, name)
	}
	list, several := claim.([]any)
	if !several {
		list = []any{claim}
	}
	want, scope := d.want.fill(l), d.name() == "scope" || d.name() == "scp"
	for _, one := range list {
		// A scope is a list of words in one text [RFC 8693, section 4.2].
		if text, ok := textOf(one); ok && (text == want || scope && slices.Contains(strings.Fields(text), want)) {
			return nil
		}
	}
	if claim == nil {
		return because(ErrWrong, "claim %s is missing", d.name())
	}
	return because(ErrWrong, "claim %s does not match %q", d.name(), d.want)
}

// claimIn returns a field of an object, or nil. A name with dots, such as a URL, is read as a path only if no field has that name.
func claimIn(object any, name string) any {
	byName, _ := object.(map[string]any)
	if claim, ok := byName[name]; ok {
		return claim
	}
	if outer, inner, ok := strings.Cut(name, "."); ok && byName[outer] != nil {
		return claimIn(byName[outer], inner)
	}
	return nil
}

// validity checks the times in a token, and returns when it expires; zero: never.
func validity(claims map[string]any, now time.Time) (expires time.Time, err error) {
	for _, name := range []string{"exp", "nbf", "iat"} {
		claim, given := claims[name]
		if !given {
			continue
		}
		text, _ := textOf(claim)
		seconds, err := strconv.ParseFloat(text, 64)
		if err != nil || math.IsNaN(seconds) || math.IsInf(seconds, 0) || seconds < 0 {
			return expires, because(ErrWrong, "claim %s is not a Unix time", name)
		}
		at := time.Unix(int64(min(seconds, lastSecond)), 0).UTC() // more would overflow
		switch {
		case name == "exp" && !now.Before(at):
			return expires, because(ErrWrong, "claim exp has passed: %s", at.Format(time.RFC3339))
		case name == "exp":
			expires = at
		case at.After(now.Add(clockSkew)):
			return expires, because(ErrWrong, "claim %s is in the future: %s", name, at.Format(time.RFC3339))
		}
	}
	return expires, nil
}
