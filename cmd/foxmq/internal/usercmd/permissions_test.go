package usercmd

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/internal/admin/apiclient"
)

// With the space as part of its topic, the rule would not deny what it seems to.
func TestADenialWithAStraySpaceIsRefused(t *testing.T) {
	for rule, valid := range map[string]bool{
		"deny publish  a": false, "deny all a ": false, "deny all a\r": false, "deny all a b": true, "all a ": true,
	} {
		if r, err := parseRule(rule); (err == nil) != valid {
			t.Errorf("%q: %+v, %v", rule, r, err)
		}
	}
}

func TestADenialWithMoreThanATopicIsRefused(t *testing.T) {
	for rule, valid := range map[string]bool{
		"deny publish a retain true":          false,
		"deny publish a qos 0,1":              false,
		"deny publish a qos [0 1],":           false,
		"deny publish a qos 0 retain false":   false,
		`deny publish "hall 2/door"`:          false,
		`deny subscribe eq "hall 2/door"`:     false,
		"deny publish a, deny subscribe b":    false,
		"first task/1/winner retain true":     false,
		"deny publish a, allow publish b":     false,
		"deny publish a,":                     false,
		"deny publish a QoS 0":                false,
		"deny publish a not retained":         false,
		"deny publish a qos=2":                false,
		"deny publish a (qos 2)":              false,
		"deny publish a retain":               false,
		"deny publish a retain=true":          false,
		"deny publish “a”":                    false,
		"deny publish `a`":                    false,
		"deny publish link qos":               true,
		"deny publish a/retained":             true,
		"deny publish hall 2/door":            true,
		"deny publish link qos/retain true/a": true,
		"deny subscribe eq #":                 true,
	} {
		if r, err := parseRule(rule); (err == nil) != valid {
			t.Errorf("%q: %+v, %v", rule, r, err)
		}
	}
}

func TestADenialThatMayNameTwoTopicsGetsAWarning(t *testing.T) {
	for rule, want := range map[string]bool{
		"deny publish a/closed a/x": true, "deny publish a/closed,a/x": true, "deny publish subscribe a": true,
		"deny publish a": false, "deny subscribe eq #": false, "publish hall 2/door": false,
	} {
		r, err := parseRule(rule)
		var out strings.Builder
		var cmd cobra.Command
		cmd.SetErr(&out)
		warnOfOddDenials(&cmd, []apiclient.Rule{r})

		if err != nil || (out.Len() > 0) != want {
			t.Errorf("%q: %q, %v", rule, out.String(), err)
		}
	}
}
