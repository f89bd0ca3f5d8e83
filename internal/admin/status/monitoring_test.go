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
	return regexp.MustCompile(`foxmq_(\.\+)?\w+`).FindAllString(text, -1)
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

// notCharted are the metrics that alert rules use and the dashboard does not show.
var notCharted = strings.Fields(`foxmq_bridge_paused foxmq_broker_unread_uploads_total
	foxmq_certificate_expiry_timestamp_seconds foxmq_follower_severity foxmq_following_number foxmq_machine_followers
	foxmq_node_peer_bad_signatures_total foxmq_node_peer_unresponsive foxmq_node_round foxmq_source_refused_total
	foxmq_store_disk_size_bytes foxmq_time_offset_seconds`)

// The alert rules and the dashboard use metrics that exist, and the dashboard shows what can alert.
func TestMonitoringFollowsTheMetrics(t *testing.T) {
	alerts := projectFile(t, "packaging/monitoring/alerts.yml")
	rules := regexp.MustCompile(`(?s)expr:.*?labels:`).FindAllString(alerts, -1)
	dashboard := projectFile(t, "packaging/monitoring/dashboard.json")
	if !json.Valid([]byte(dashboard)) {
		t.Error("the dashboard is not JSON")
	}

	known, shown, alerting := series(), mentions(dashboard), mentions(strings.Join(rules, " "))
	for _, name := range slices.Concat(shown, alerting) {
		if !slices.ContainsFunc(known, regexp.MustCompile("^"+name+"$").MatchString) {
			t.Errorf("there is no metric %s", name)
		}
	}
	for _, name := range alerting {
		if !slices.Contains(shown, name) && !slices.Contains(notCharted, name) {
			t.Errorf("dashboard.json lacks %s", name)
		}
	}
}
