package spec

import (
	"fmt"
	"strings"
	"testing"
)

// One bridge without marks is enough to lose them, whichever way it goes.
func TestLoopsWithBothVersions(t *testing.T) {
	const marked = "mqtt.url = 'mqtt://localhost'\n"
	for _, c := range []struct {
		out, in, to string
		circles     bool
	}{
		{old, marked, "a/{#}", true},
		{marked, old, "a/x/{#}", true},
		{old, marked, "b/{#}", false},
		{marked, marked, "a/{#}", false},
		{old, "mqtt.url = 'mqtt://localhost:1'\n", "a/{#}", false},
	} {
		_, err := parse(fmt.Sprintf("%sout = [{ filter = 'a/#' }]\n%s%sin = [{ from = 'a/#', to = %q }]",
			c.out, second, c.in, c.to))
		if (err != nil) != c.circles || c.circles && !strings.Contains(err.Error(), "would come back") {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
