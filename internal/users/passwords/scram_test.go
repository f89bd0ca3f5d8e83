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

func TestSCRAMMapsNoCharacterFromAfterUnicode15(t *testing.T) {
	const outlinedA = "\U0001ccd6"
	h, err := Parse(NewSCRAM([]byte(outlinedA)))
	if err != nil || !h.Matches([]byte(outlinedA)) || h.Matches([]byte("A")) {
		t.Errorf("the password is not used as it is: %v", err)
	}
}
