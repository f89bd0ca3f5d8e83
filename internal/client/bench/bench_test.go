package bench

import (
	"context"
	"errors"
	"math"
	"strings"
	"testing"
	"time"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// quick is a configuration for one short run of a workload.
func quick(w Workload, addrs ...string) Config {
	return Config{
		Targets: []Target{{
			Name:  "stub",
			Start: func(context.Context) (Broker, func() error, error) { return Broker{Addrs: addrs}, nil, nil },
		}},
		Workloads: []Workload{w},
		Rounds:    1, Warmup: 30 * time.Millisecond, Duration: 100 * time.Millisecond,
	}
}

// measure runs a configuration of one run and returns its result.
func measure(t *testing.T, c Config) Result {
	t.Helper()
	report, err := Run(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	if len(report.rows) != 1 || len(report.rows[0].results) != 1 {
		t.Fatalf("%d rows", len(report.rows))
	}
	return report.rows[0].results[0]
}

func TestEveryWorkloadIsDelivered(t *testing.T) {
	for _, w := range Workloads {
		t.Run(w.Name, func(t *testing.T) {
			run := newRun(w, Broker{Addrs: []string{startStub(t, nil)}}, Config{Patience: time.Minute}.withDefaults())
			run.config.Warmup = 30 * time.Millisecond
			// Measure for a number of messages, not for a time. The margin is for each subscriber's
			// latest message, which may not be counted yet.
			run.config.During = func() {
				enough := run.received() + uint64(200+w.Subscribers)
				run.watch(t.Context(), math.MaxInt64, func() bool { return run.received() >= enough })
			}
			r, err := run.measure(t.Context())
			if err != nil || r.Delivered < 200 || r.P50 == 0 || r.P50 > r.P99 || r.P99 > r.P999 || r.Note != "" {
				t.Errorf("result %+v, error %v", r, err)
			}
		})
	}
}

func TestARunMeasuresForItsWholeDuration(t *testing.T) {
	c := quick(Workloads[0], startStub(t, nil))
	c.Patience = time.Minute
	if r := measure(t, c); r.Elapsed < c.Duration || r.Note != "" {
		t.Errorf("result %+v", r)
	}
}

func TestABurstIsCountedExactly(t *testing.T) {
	w := Workload{Publishers: 3, Subscribers: 3, Size: 64, Window: 300, Burst: 100, Echo: true}
	c := quick(w, startStub(t, nil), startStub(t, nil)) // two brokers that share nothing: only an echo arrives
	c.Patience = time.Minute
	if r := measure(t, c); r.Delivered != 300 || r.Note != "" {
		t.Errorf("result %+v", r)
	}
}

func TestLossIsReported(t *testing.T) {
	once := func(nth int) bool { return nth == 100 }
	for _, w := range []Workload{Workloads[0], Workloads[2]} {
		t.Run(w.Name, func(t *testing.T) {
			c := quick(w, startStub(t, once))
			c.Patience = 200 * time.Millisecond
			r := measure(t, c)
			if !strings.Contains(r.Note, "are missing") && !strings.Contains(r.Note, "lost") {
				t.Errorf("note %q", r.Note)
			}
		})
	}
}

// Unordered topics drop messages under load, and in all more than a window.
func TestARunGoesOnAfterLosses(t *testing.T) {
	for _, subscribers := range []int{1, 3} {
		w := Workload{Publishers: 1, Subscribers: subscribers, Size: 64, Window: 20, Burst: 1000}
		c := quick(w, startStub(t, func(nth int) bool { return nth%10 == 5 }))
		c.Patience = time.Minute

		r, copies := measure(t, c), uint64(subscribers)
		if r.Delivered != 900*copies || r.Lost != 100*copies || !strings.HasSuffix(r.Note, "00 messages lost") {
			t.Errorf("result %+v", r)
		}
	}
}

func TestSilenceEndsARun(t *testing.T) {
	for _, w := range Workloads {
		t.Run(w.Name, func(t *testing.T) {
			c := quick(w, startStub(t, func(int) bool { return true }))
			c.Patience = 100 * time.Millisecond
			if r := measure(t, c); !strings.Contains(r.Note, "nothing arrived") || r.Delivered != 0 {
				t.Errorf("result %+v", r)
			}
		})
	}
}

func TestABrokerThatCannotBeReachedIsAnError(t *testing.T) {
	addr := startStub(t, nil)
	c := quick(Workloads[0], addr[:strings.LastIndex(addr, ":")]+":1")
	if _, err := Run(t.Context(), c); err == nil {
		t.Error("no error")
	}
	failing := errors.New("does not start")
	c.Targets[0].Start = func(context.Context) (Broker, func() error, error) { return Broker{}, nil, failing }
	if _, err := Run(t.Context(), c); !errors.Is(err, failing) {
		t.Errorf("error %v", err)
	}
}

func TestPublishersAndSubscribersSitOnDifferentNodes(t *testing.T) {
	addrs := []string{"a", "b", "c", "d"}
	var publishers, subscribers string
	for i := range 5 {
		publishers += publisherAt(addrs, i)
		subscribers += subscriberAt(addrs, i)
	}
	if publishers != "ababa" || subscribers != "cdcdc" {
		t.Errorf("publishers on %s, subscribers on %s", publishers, subscribers)
	}
	if one := addrs[:1]; publisherAt(one, 7) != "a" || subscriberAt(one, 7) != "a" {
		t.Error("one node must do for both")
	}
}

func TestReportShowsMediansAndRatiosOfTheSameRound(t *testing.T) {
	var r Report
	w := Workloads[0]
	for round, rates := range [][2]uint64{{100, 1000}, {400, 800}, {90, 100}} {
		r.add(w, "one", round, Result{
			Delivered: rates[0], Elapsed: time.Second, P50: 1500 * time.Microsecond, CPU: time.Second,
		})
		r.add(w, Reference, round, Result{Delivered: rates[1] * 10, Elapsed: time.Second})
	}
	r.rows[1].results[1].Note = "7 messages lost"
	r.Idle = &Idleness{Target: "four", Nodes: 4, Elapsed: 5 * time.Second, CPU: 40 * time.Millisecond, Events: 3}
	var got strings.Builder
	if err := r.Write(&got, true); err != nil {
		t.Fatal(err)
	}
	want := `| workload | broker | delivered/s | × Mosquitto | p50 | p99 | p999 | CPU s per 100,000 | remarks |
| --- | --- | --- | --- | --- | --- | --- | --- | --- |
| 1 → 1, QoS 0, 64 B | one | 100 | 0.05 | 1.5 ms | - | - | 1000.00 |  |
|  | mosquitto | 8,000 | 1.00 | - | - | - | - | 7 messages lost |

Idle for 5 s, 4 nodes (four): 0.20 % of a core per node, 3 events created.
`
	if got.String() != want {
		t.Errorf("report\n%s\nwant\n%s", got.String(), want)
	}
}
