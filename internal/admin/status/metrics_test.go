package status

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/gossip"
	"github.com/foxmq/foxmq/internal/listener/repeats"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/node/trustvote"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/tlsutil"
	"github.com/foxmq/foxmq/internal/users/sources"
	"github.com/foxmq/foxmq/internal/util/histogram"
)

// TestEveryNumberHasAMetric demands a line in a table for each number of the status, whoever
// adds it.
func TestEveryNumberHasAMetric(t *testing.T) {
	demand := func(of reflect.Type, table []metric, label string) {
		named := map[string]bool{label: true}
		for _, m := range table {
			named[m.field] = true
		}
		for _, field := range numbers(t, of, "") {
			if !named[field] {
				t.Errorf("%v.%s has no metric: add it to a file table_*.go", of, field)
			}
		}
	}
	demand(reflect.TypeFor[Status](), metrics, "")
	demand(reflect.TypeFor[gossip.PeerStatus](), peerMetrics, "Member")
	demand(reflect.TypeFor[node.PeerStatus](), nodePeerMetrics, "Member")
	demand(reflect.TypeFor[inspect.Listener](), slices.Concat(listenerMetrics, listenerLimitMetrics), "")
	demand(reflect.TypeFor[sources.Status](), sourceMetrics, "")
	demand(reflect.TypeFor[bridge.Status](), bridgeMetrics, "")
	demand(reflect.TypeFor[loss.Total](), lossMetrics, "Count") // see Total.SinceStart
	demand(reflect.TypeFor[fallbackCount](), fallbackMetrics, "")
}

// numbers returns the paths of the numeric fields of a struct.
func numbers(t *testing.T, of reflect.Type, path string) (all []string) {
	for _, f := range reflect.VisibleFields(of) {
		if f.Anonymous {
			continue // its fields come too
		}
		path, is := path+f.Name, f.Type
		if is.Kind() == reflect.Pointer {
			is = is.Elem()
		}
		switch {
		case is == reflect.TypeFor[time.Time](), is == reflect.TypeFor[histogram.Histogram]():
			all = append(all, path)
		case is == reflect.TypeFor[Configuration](), is == reflect.TypeFor[Trust](): // counted as problems
		case path == "FailsLocally": // it only chooses the remedy of a problem
		case path == "Unordered.Fallbacks": // see fallbackMetrics
		case path == "Unordered.Queues", path == "Unordered.Bridges": // summed there, since clients name queues
		case is.Kind() == reflect.Struct:
			all = append(all, numbers(t, is, path+".")...)
		case is.Kind() == reflect.String:
		case is.Kind() == reflect.Slice:
			switch reflect.Zero(is).Interface().(type) {
			case []gossip.PeerStatus, []node.PeerStatus, []sources.Status, []bridge.Status, []loss.Total:
			case []int, []membership.Proposal: // numbers of members count nothing
			case []broker.StuckClient: // counted as problems
			case []inspect.Traffic: // rates of the peers' counters
			case []node.FollowerStatus: // there are hundreds, so followerMetrics has only a few numbers
			case []tlsutil.ListWarning: // each is counted as a problem
			case []repeats.Total, []*repeats.Loop: // see closeMetrics; loops are counted as problems
			case []store.AsideDir: // AsideBytes has their sum
			case []inspect.Listener: // see listenerMetrics
			case []string: // the addresses of a listener
			case []inspect.Limit: // see limitMetrics
			case []inspect.Problem, []loss.Tally: // they are only counted, since clients choose their names
			default:
				t.Errorf("%s: its elements have no table of metrics", path)
			}
		default:
			all = append(all, path)
		}
	}
	return all
}

// fill gives each number of v a value of its own, from next on.
func fill(v reflect.Value, next *int) {
	if v.Kind() == reflect.Pointer {
		v.Set(reflect.New(v.Type().Elem()))
		v = v.Elem()
	}
	switch {
	case v.Type() == reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(time.Unix(int64(*next), 0)))
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			fill(v.Field(i), next)
		}
		return
	case v.Kind() == reflect.Array:
		for i := range v.Len() {
			fill(v.Index(i), next)
		}
	case v.Type() == reflect.TypeFor[time.Duration]():
		v.SetInt(int64(*next) * int64(time.Second))
	case v.CanInt():
		v.SetInt(int64(*next))
	case v.CanUint():
		v.SetUint(uint64(*next))
	case v.CanFloat():
		v.SetFloat(float64(*next))
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	default:
		return
	}
	*next++
}

// TestMetricsShowTheirFields shows that no metric shows another's number, that one of a part which
// is not there is left out, and that the names and help texts are as Prometheus wants them.
func TestMetricsShowTheirFields(t *testing.T) {
	next := 2
	s := Status{Version: "1.2.3", Peers: make([]gossip.PeerStatus, 1), Sources: []sources.Status{{Name: "http"}}}
	fill(reflect.ValueOf(&s).Elem(), &next)
	fill(reflect.ValueOf(&s.Peers[0]).Elem(), &next)
	fill(reflect.ValueOf(&s.Sources[0]).Elem(), &next)
	s.Bridges = []bridge.Status{{Name: "lake"}}
	fill(reflect.ValueOf(&s.Bridges[0]).Elem(), &next)
	s.Unordered.Fallbacks = map[string]uint64{"qos": 9}
	s.Closes = []repeats.Total{{Cause: "banned", Count: 7}}
	s.Losses = []loss.Total{{Reason: "queue_full"}}
	fill(reflect.ValueOf(&s.Losses[0]).Elem(), &next)
	s.Problems = []inspect.Problem{{Kind: kindMissing, Subject: "member 1"}, {Kind: kindMissing, Subject: "member 2"}}
	s.Limits = []inspect.Limit{{Name: "size of wills", Setting: "will_bytes", Used: 3, Max: 4}}
	s.Listeners = []inspect.Listener{{Name: "devices", Connections: 5, MaxConnections: 6}, {Name: "mqtt"}}
	s.Followers = make([]node.FollowerStatus, 2) // the second is not connected
	fill(reflect.ValueOf(&s.Followers[0]).Elem(), &next)
	s.Trust = Trust{Report: trustvote.Report{Forbidden: []trustvote.Forbidden{{Node: 256, Commands: 7}}}}
	c := NewCollector(func() Status { return s })

	var want strings.Builder
	fmt.Fprintln(&want, "# HELP foxmq_build_info Version of the program; always 1.\n# TYPE foxmq_build_info gauge")
	fmt.Fprintln(&want, `foxmq_build_info{version="1.2.3"} 1`)
	expect := func(of any, table []metric, labels string) {
		for _, m := range table {
			kind := "gauge"
			if strings.HasSuffix(m.name, "_total") {
				kind = "counter"
			}
			v := reflect.ValueOf(of)
			for name := range strings.SplitSeq(m.field, ".") {
				v = reflect.Indirect(v).FieldByName(name)
			}
			if h, ok := v.Interface().(histogram.Histogram); ok {
				want.WriteString(plainHistogram("foxmq_"+m.name, m.help, h))
				continue
			}
			fmt.Fprintf(&want, "# HELP foxmq_%s %s\n# TYPE foxmq_%s %s\nfoxmq_%s%s %s\n",
				m.name, m.help, m.name, kind, m.name, labels, plain(v))
		}
	}
	expect(s, metrics, "")
	expect(s.Peers[0], peerMetrics, fmt.Sprintf("{peer=%q}", fmt.Sprint(s.Peers[0].Member)))
	expect(s.Followers[0], followerMetrics, fmt.Sprintf(`{follower="%d"}`, s.Followers[0].Number))
	expect(s.Listeners[0], listenerMetrics, `{listener="devices"}`)
	fmt.Fprintln(&want, `foxmq_listener_connections{listener="mqtt"} 0`)
	expect(s.Listeners[0], listenerLimitMetrics, `{listener="devices"}`)
	expect(s.Sources[0], sourceMetrics, `{source="http"}`)
	expect(s.Bridges[0], bridgeMetrics, `{bridge="lake"}`)
	expect(s.Limits[0], limitMetrics, `{limit="will_bytes"}`)
	expect(fallbackCount{9}, fallbackMetrics, `{cause="qos"}`)
	expect(s.Closes[0], closeMetrics, `{cause="banned"}`)
	expect(s.Trust.Forbidden[0], trustMetrics, `{node="256"}`)
	expect(s.Losses[0], lossMetrics, `{reason="queue_full"}`)
	fmt.Fprintln(&want,
		"# HELP foxmq_problems Problems of this kind that the node reports; foxmq status describes them.\n# TYPE foxmq_problems gauge")
	for _, k := range kinds {
		if k.name != kindNoAnswer {
			fmt.Fprintf(&want, "foxmq_problems{kind=%q} %d\n", k.name, map[string]int{kindMissing: 2}[k.name])
		}
	}
	if err := testutil.CollectAndCompare(c, strings.NewReader(want.String())); err != nil {
		t.Error(err)
	}
	problems, err := testutil.CollectAndLint(c)
	for _, p := range problems {
		t.Errorf("%s: %s", p.Metric, p.Text)
	}
	if err != nil {
		t.Error(err)
	}
}

func plainHistogram(name, help string, h histogram.Histogram) string {
	text, buckets := fmt.Sprintf("# HELP %s %s\n# TYPE %[1]s histogram\n", name, help), h.Cumulative()
	for _, bound := range slices.Sorted(maps.Keys(buckets)) {
		text += fmt.Sprintf("%s_bucket{le=\"%v\"} %d\n", name, bound, buckets[bound])
	}
	return text + fmt.Sprintf("%s_sum %v\n%[1]s_count %[3]d\n", name, h.Seconds, h.Count())
}

// plain writes a number as the exposition format does.
func plain(v reflect.Value) string {
	v = reflect.Indirect(v)
	switch is := v.Interface().(type) {
	case time.Duration:
		return fmt.Sprint(is.Seconds())
	case time.Time:
		return fmt.Sprint(is.Unix())
	}
	return strings.Replace(fmt.Sprint(v), "true", "1", 1)
}

func BenchmarkScrape(b *testing.B) {
	s := Status{Peers: make([]gossip.PeerStatus, 6)}
	for i := range s.Peers {
		s.Peers[i].Member = i + 1
	}
	r := prometheus.NewRegistry()
	r.MustRegister(NewCollector(func() Status { return s }))
	b.ReportAllocs()
	for b.Loop() {
		if _, err := r.Gather(); err != nil {
			b.Fatal(err)
		}
	}
}
