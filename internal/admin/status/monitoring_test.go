package status

import (
	"encoding/json"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/util/histogram"
)

// mentions returns the names of metrics in a text. One that stands for many has ".+" in it.
func mentions(text string) []string {
	return regexp.MustCompile(`foxmq_(\.\+)?\w+`).FindAllString(strings.ReplaceAll(text, "`…_", "`foxmq_.+_"), -1)
}

func projectFile(t *testing.T, path string) string {
	text, err := os.ReadFile("../../../" + path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// series returns the names that a query can use.
func series() []string {
	names := []string{"foxmq_build_info", "foxmq_problems"}
	labelled := slices.Concat(peerMetrics, nodePeerMetrics, sourceMetrics, bridgeMetrics, lossMetrics, limitMetrics)
	labelled = slices.Concat(labelled, listenerMetrics, listenerLimitMetrics)
	for _, m := range slices.Concat(metrics, labelled, followerMetrics, closeMetrics, trustMetrics, fallbackMetrics) {
		names = append(names, "foxmq_"+m.name)
	}
	status := reflect.TypeFor[Status]()
	for i, c := range columns(status, metrics) {
		if status.FieldByIndex(c.index).Type == reflect.TypeFor[histogram.Histogram]() {
			names = append(names, "foxmq_"+metrics[i].name+"_bucket")
		}
	}
	return names
}

// TestMonitoringFollowsTheTable holds the alert rules and the dashboard to the metrics that exist,
// and to the table of alarms.
func TestMonitoringFollowsTheTable(t *testing.T) {
	_, table, found := strings.Cut(projectFile(t, "docs/reference/status.md"), "| metric | alarm when |\n|---|---|\n")
	if !found {
		t.Fatal("docs/reference/status.md has no table of alarms")
	}
	table, _, _ = strings.Cut(table, "\n\n")
	rules := regexp.MustCompile(`(?s)expr:.*?labels:`).FindAllString(projectFile(t, "packaging/monitoring/alerts.yml"),
		-1)
	dashboard := projectFile(t, "packaging/monitoring/dashboard.json")
	if !json.Valid([]byte(dashboard)) {
		t.Error("the dashboard is not JSON")
	}
	known, shown := series(), mentions(dashboard)
	for _, name := range slices.Concat(shown, mentions(strings.Join(rules, " "))) {
		if !slices.ContainsFunc(known, regexp.MustCompile("^"+name+"$").MatchString) {
			t.Errorf("there is no metric %s", name)
		}
	}
	for row := range strings.Lines(table) {
		covers := func(have []string) bool {
			return !slices.ContainsFunc(mentions(row), func(name string) bool { return !slices.Contains(have, name) })
		}
		if !slices.ContainsFunc(rules, func(rule string) bool { return covers(mentions(rule)) }) {
			t.Errorf("no rule in alerts.yml has all of %v", mentions(row))
		}
		if !covers(shown) {
			t.Errorf("dashboard.json lacks one of %v", mentions(row))
		}
	}
}
