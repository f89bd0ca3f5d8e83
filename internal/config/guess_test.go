package config

import (
	"os"
	"strings"
	"testing"
)

func TestAdviceNamesSettingsThatExist(t *testing.T) {
	options, err := os.ReadFile("../../options.go") // importing it would be a cycle
	if err != nil {
		t.Fatal(err)
	}

	for _, g := range guesses {
		spellAll(g.advice, func(name string) string {
			if !strings.Contains(string(options), `flag:"`+name+`"`) {
				t.Errorf("%q: there is no setting %s", g.advice, name)
			}
			return name
		})
	}
}

func TestNoGuessIsHiddenByAnEarlierOne(t *testing.T) {
	for _, g := range guesses {
		for name := range strings.FieldsSeq(g.names) {
			if got := adviceFor(strings.TrimSuffix(name, "*")); got != g.advice {
				t.Errorf("%s gets the advice %q", name, got)
			}
		}
	}
}
