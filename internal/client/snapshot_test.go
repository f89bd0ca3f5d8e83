package client

import (
	"strings"
	"testing"
)

func TestCheckReadableNamesTheCause(t *testing.T) {
	for _, test := range []struct{ in, want string }{
		{"a/#/b", "# must be last"},
		{"$share/g/a", "leave out $share/GROUP/"},
		{"$queue/q", "reading a queue"},
		{"$foxmq/claim/a", "reading a claim"},
	} {
		err := CheckReadable(test.in)
		if err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%.60q: got %v, want %q", test.in, err, test.want)
		}
	}
}
