package expiry

import (
	"fmt"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/util/hint"
)

func TestTheLastMatchingRuleDecides(t *testing.T) {
	rules, err := Parse("#=7d, sensors/#=1h,+/config/# = never,sensors/config/led=1500ms,a=b/#=90,$to/#=1m,")
	if err != nil {
		t.Fatal(err)
	}

	for name, want := range map[string]uint32{
		"other": 7 * 86400, "sensors": 3600, "sensors/7/heat": 3600, "sensors/config/7": 0, "sensors/config/led": 2,
		"a=b/c": 90, "$to/robot": 60, "$foxmq/refused/lake/1": 0, "$election/a/durable/b": 0, "$own": 0,
	} {
		if got := rules.Interval(name); got != want {
			t.Errorf("%s expires after %d s, want %d", name, got, want)
		}
	}
	if allocs := testing.AllocsPerRun(10, func() { rules.Interval("sensors/config/led") }); allocs > 0 {
		t.Errorf("matching allocates %v times", allocs)
	}
}

func TestMistakesInRulesAreExplained(t *testing.T) {
	for list, want := range map[string]string{
		"a/#":                   "want FILTER=TIME",
		"a/#,b/#=1h":            "each filter needs its own time",
		"=1h":                   "want a topic filter",
		"a#=1h":                 "want a topic filter",
		"a=":                    "or never",
		"a=0":                   "want a time from 1s",
		"a=1w":                  `"a=1w": want a time`,
		"a=50000d":              "want a time",
		"$foxmq/first/#=1h":     "no rule applies below $foxmq",
		"$share/g/a=1h":         "without this prefix",
		"a/config=never,a/#=1h": "put exceptions last",
		"a/+/#=never,+/#=1h":    `"a/+/#" is overridden by the later one for "+/#"`,
		"a=1h,a=2h":             "overridden",
	} {
		_, err := Parse(list)
		if err == nil || !strings.Contains(err.Error()+hint.Of(err), want) {
			t.Errorf("%s: %v (%s), want %s", list, err, hint.Of(err), want)
		}
	}
}

func BenchmarkInterval(b *testing.B) {
	for _, count := range []int{1, 100_000} {
		texts := make([]string, count)
		for i := range texts {
			texts[i] = fmt.Sprintf("plant/%d/+/heat=1h", i)
		}
		rules, err := parseAll(texts)
		if err != nil {
			b.Fatal(err)
		}

		b.Run(fmt.Sprint(count), func(b *testing.B) {
			for b.Loop() {
				rules.Interval("plant/0/pump/heat")
			}
		})
	}
}
