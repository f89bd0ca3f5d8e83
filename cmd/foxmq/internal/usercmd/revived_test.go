package usercmd

import (
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/admin"
)

func TestTheWayBackLosesNoRestriction(t *testing.T) {
	const withQoS = `[{"permission":"allow","action":"all","topic":"a","qos":[0]}]`
	for want, old := range map[string]admin.User{
		"permit --cluster a && foxmq user remove --cluster a": {Name: "a"},
		"permit --cluster --superuser -- -a && ":              {Name: "-a", Superuser: true},
		`# send {"acl":` + withQoS:                            {Name: "a", ACL: []byte(withQoS)},
		`"max-connections":2`:                                 {Name: "a", MaxConnections: 2},
	} {
		if got := wayBack(&old); !strings.Contains(got, want) {
			t.Errorf("%s lacks %s", got, want)
		}
	}
}

func TestAWarningQuotesFewNames(t *testing.T) {
	got := quoteNames(strings.Split("lkjihgfedcba", ""))
	if want := `"a", "b", "c", "d", "e", "f", "g", "h", "i", "j" and 2 more`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
