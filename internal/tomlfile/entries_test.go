package tomlfile

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
)

// entries returns so many tables of users.
func entries(n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, "[users.u%d] # one\nname = \"\"\"\n[users.none]\"\"\"\n  [[ users.'u%[1]d'.topic ]]\nqos = %[1]d\n", i)
	}
	return b.String()
}

func TestDecodeEntriesAgreesWithDecode(t *testing.T) {
	type document struct {
		Default string
		Auth    struct{ Open bool }
		Users   map[string]struct {
			Name  string
			Topic []struct{ QoS int }
		}
	}
	many := entries(2*entriesAtATime + 1)
	for what, c := range map[string]struct {
		text  string
		valid bool
		parts int
	}{
		"nothing":                       {"", true, 1},
		"other tables around them":      {"default = 'deny'\n" + many + "[auth]\nopen = true\n[users]", true, 3},
		"an entry that goes on later":   {many + "[[users.u0.topic]]\nqos = 2\n[[users.u700.topic]]\nqos = 1", true, 3},
		"an entry that is there twice":  {many + "[users.u700]\n", false, 3},
		"an unknown key":                {many + "[users.last]\nnick = 1\n", false, 3},
		"a wrong type":                  {many + "[[users.u700.topic]]\nqos = 'one'\n", false, 3},
		"a syntax error":                {many + "[users.last\n[auth]\n", false, 3},
		"an inline entry":               {"[users]\nfirst = { name = 'a' }\n" + many, true, 1},
		"an inline entry twice":         {many + "[users]\nu700 = { name = 'a' }\n", false, 1},
		"a table that cannot be opened": {"users = {}\n" + many, false, 1},
	} {
		data := []byte(c.text)
		if parts := len(split(data, "users")); parts != c.parts {
			t.Errorf("%s: %d parts, want %d", what, parts, c.parts)
		}
		for _, fresh := range []func() any{func() any { return &document{} }, func() any { return &map[string]any{} }} {
			got, want := fresh(), fresh()
			err, wantErr := DecodeEntries("f", data, "users", got), Decode("f", data, want)
			if _, typed := got.(*document); typed && (err == nil) != c.valid {
				t.Errorf("%s: %v", what, err)
			}
			if fmt.Sprint(err) != fmt.Sprint(wantErr) || err == nil && !reflect.DeepEqual(got, want) {
				t.Errorf("%s, into %T: error %v, want %v; or the content differs", what, got, err, wantErr)
			}
		}
	}
}
