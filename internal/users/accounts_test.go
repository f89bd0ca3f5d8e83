package users

import (
	"strings"
	"testing"
)

func TestCheckNameNamesTheCause(t *testing.T) {
	for _, test := range []struct{ in, want string }{
		{"", "is empty"},
		{"*", "stands for all users"},
		{strings.Repeat("a", 65_536), "has 65536 bytes"},
		{"a\xff", "not valid UTF-8"},
		{"a\tb", "control character"},
	} {
		err := CheckName(test.in)
		if err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%.60q: got %v, want %q", test.in, err, test.want)
		}
	}
}
