package losses

import (
	"cmp"
	"encoding/json"
	"fmt"
	"html"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/test/kit"
)

// testedElsewhere has the reasons that one honest node cannot reach in little time.
var testedElsewhere = []loss.Reason{
	loss.HistoryForged,     // internal/broker/history_check_test.go
	loss.BridgeRefusedFull, // internal/bridge/inbox_test.go
}

func TestEveryLossReasonIsTested(t *testing.T) {
	for _, r := range loss.Reasons() {
		exempt := r.Describe().Refusal || slices.Contains(testedElsewhere, r)
		if !exempt && !slices.ContainsFunc(ways, func(w way) bool { return w.reason == r }) {
			t.Errorf("no row of ways drops a message for the reason %s", r)
		}
	}
}

func TestEveryLossIsNoticed(t *testing.T) {
	var (
		mu     sync.Mutex
		alerts []any // tests for promtool
	)
	t.Run("ways", func(t *testing.T) {
		for _, w := range ways {
			t.Run(w.name, func(t *testing.T) {
				t.Parallel()
				n := w.start(t)
				before := n.ask("GET", "/metrics", nil)
				w.drop(n)
				w.awaitCount(n)
				w.findReports(n)
				test := w.alertTest(before, n.ask("GET", "/metrics", nil))
				mu.Lock()
				defer mu.Unlock()
				alerts = append(alerts, test)
			})
		}
	})
	t.Run("alerts", func(t *testing.T) { runAlertTests(t, alerts) })
}

func (w way) start(t *testing.T) *node {
	if w.reason == loss.MemoryFull {
		return startShortOfMemory(t)
	}
	if w.reason == loss.UnsafeText {
		return start(t, func(o *foxmq.Options) { o.StrictText = true })
	}
	return start(t, keepHistory)
}

// awaitCount waits for the loss, and fails if anything else is reported.
func (w way) awaitCount(n *node) {
	var got []loss.Total
	kit.Comes(kit.Patience, func() bool {
		got = n.lost()
		return slices.ContainsFunc(got, func(t loss.Total) bool { return t.Count >= w.count })
	})
	if len(got) != 1 || got[0].Reason != w.reason.String() || len(got[0].Owners) != 1 ||
		got[0].Owners[0].Owner != w.owner ||
		got[0].Count < w.count || got[0].Count > w.count && !w.reason.Describe().AtMost {
		n.t.Fatalf("the node has lost %+v; want %d of %s for %s", got, w.count, w.owner, w.reason)
	}
}

// findReports looks for a line with owner and reason in the overview, the status and the log. Only
// a fault is a warning.
func (w way) findReports(n *node) {
	find := func(where string, read func() string) (text, line string) {
		found := kit.Comes(kit.Patience, func() bool {
			text = read()
			for line = range strings.Lines(text) {
				if strings.Contains(strings.ToLower(line), w.owner.String()) &&
					strings.Contains(line, w.reason.String()) {
					return true
				}
			}
			return false
		})
		if !found {
			n.t.Fatalf("%s does not tell that %s has lost messages for %s:\n%s", where, w.owner, w.reason, text)
		}
		return text, line
	}
	fault := w.reason.Describe().Fault

	_, line := find("the log", func() string {
		return strings.ReplaceAll(n.log(), `\"`, `"`)
	})
	if strings.Contains(line, `"level":"WARN"`) != fault {
		n.t.Errorf("the level of this line is wrong: %s", line)
	}
	find("foxmq status", func() string {
		out, err := n.run("status", "--timeout", kit.Patience.String(), n.adminURL())
		n.must(err)
		return out
	})
	page, _ := find("the overview", func() string { return html.UnescapeString(n.overview()) })
	if fault && strings.Contains(page, "All is well") {
		n.t.Error("the overview says that all is well")
	}
}

// alertTest returns a test for promtool: with the first metrics no alert names the reason, and with
// the second ones one does.
func (w way) alertTest(before, after string) any {
	var series []any
	for line := range strings.Lines(after) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), "} ")
		if strings.HasPrefix(name, "foxmq_") && strings.Contains(name, w.reason.String()+`"`) {
			_, rest, _ := strings.Cut(before, "\n"+name+"} ")
			was, _, _ := strings.Cut(rest, "\n")
			series = append(series, map[string]any{
				"series": name + `,job="foxmq"}`, "values": fmt.Sprintf("%s+0x5 %s+0x5", cmp.Or(was, "0"), value),
			})
		}
	}
	severity := map[bool]string{true: "warning", false: "info"}[w.reason.Describe().Fault]
	firing := fmt.Sprintf(
		`count(ALERTS{alertstate="firing", severity=%q, kind=~"(dropped|discarded)_%s"}) or vector(0)`,
		severity, w.reason,
	)
	at := func(time string, alerts int) any {
		return map[string]any{
			"expr":        firing,
			"eval_time":   time,
			"exp_samples": []any{map[string]any{"labels": "{}", "value": alerts}},
		}
	}
	return map[string]any{
		"name":             w.name,
		"interval":         "1m",
		"input_series":     series,
		"promql_expr_test": []any{at("5m", 0), at("7m", 1)},
	}
}

// runAlertTests has Prometheus evaluate the project's rules.
func runAlertTests(t *testing.T, tests []any) {
	promtool, err := exec.LookPath("promtool")
	if err != nil {
		t.Skip("promtool is missing; it comes with Prometheus")
	}
	rules, _ := filepath.Abs("../../packaging/monitoring/alerts.yml")
	text, _ := json.Marshal(map[string]any{"rule_files": []string{rules}, "tests": tests}) // JSON is YAML
	file := filepath.Join(t.TempDir(), "tests.yml")
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(), promtool, "test", "rules", file).CombinedOutput(); err != nil {
		t.Errorf("promtool: %v\n%s", err, out)
	}
}

// None of this is the loss of an acknowledged message.
func TestHarmlessCasesReportNoLoss(t *testing.T) {
	t.Parallel()
	n := start(t)

	// A job that one worker cannot take waits for another.
	n.queue(admin.QueueSettings{MaxAttempts: 1})
	n.connect(mqtt.Connect{ClientID: "small", MaximumPacketSize: 200}).subscribe("$queue/jobs", 1)
	n.publish(1, &mqtt.Publish{Topic: "t", Payload: make([]byte, 300), QoS: 1, PacketID: 1})
	n.connect(mqtt.Connect{ClientID: "undertaker"}).subscribe("$queue/jobs.dead", 1).takes()

	// A bridge with a wider filter sends all of its backlog.
	n.bridge("out = [{filter = 'w/1'}]\n[bridge.webhook]\nurl = '%s'", n.webServer(http.StatusServiceUnavailable))
	n.publish(1, message("w/1"))
	n.bridge("out = [{filter = 'w/+'}]\n[bridge.webhook]\nurl = '%s'", n.webServer(http.StatusServiceUnavailable))

	// Senders are told of a refusal, and nobody has promised anything at QoS 0.
	sender := n.connect(mqtt.Connect{ClientID: "sender"})
	n.connect(mqtt.Connect{ClientID: "sleeper", SessionExpiry: 600}).subscribe("$share/g/u", 0).leave()
	sender.Expect("PUBACK", &mqtt.Publish{Topic: "$to/nobody"}, message("u"))
	n.connect(persistent).leave()
	n.publish(sessionHolds, message("$to/truck"))
	sender.Expect("PUBACK 97", message("$to/truck"))

	// The sender has reached its share of the recipient's room, which the node reports as
	// a refusal.
	want := loss.ShareRefused.Describe()
	if got := n.lost(); len(got) != 1 || got[0].Reason != want.Name || got[0].Count != 1 || !want.Refusal {
		t.Errorf("the node reports %+v", got)
	}
}

func TestQuotaSetWarnsThatDropOldestDoesNotApply(t *testing.T) {
	t.Parallel()
	n := start(t)
	for _, step := range []struct {
		args  string
		warns bool
	}{
		{"fleet --at-limit drop-oldest --sessions 5", false},
		{"fleet --waiting 5", true},
		{"--anonymous --waiting-bytes 1MiB", false},
		{"--anonymous --at-limit drop-oldest", true},
		{"fleet --waiting none", false},
	} {
		out, err := n.run(strings.Fields("quota set " + step.args)...)
		if err != nil || strings.Contains(out, "drop-oldest does not apply") != step.warns {
			t.Errorf("quota set %s: %v: %q", step.args, err, out)
		}
	}
}
