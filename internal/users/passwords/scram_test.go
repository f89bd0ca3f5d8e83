package passwords

import (
	"strings"
	"testing"
)

func TestSCRAMErrorsNameTheCause(t *testing.T) {
	for _, test := range []struct{ in, want string }{
		{SCRAMPrefix + "4096", "not a hash of the form"},
		{strings.Replace(NewSCRAM([]byte("a")), "$4096:", "$0:", 1), "the hash has 0 iterations"},
	} {
		_, err := Parse(test.in)
		if err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%.60q: got %v, want %q", test.in, err, test.want)
		}
	}
}
