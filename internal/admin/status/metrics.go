package status

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/internal/gossip"
	"github.com/foxmq/foxmq/internal/listener/repeats"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/node/trustvote"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/users/sources"
	"github.com/foxmq/foxmq/internal/util/histogram"
)

// metric exports one number of the status. A name that ends in _total is a counter, any other a
// gauge. A duration is exported in seconds, a time in seconds since 1970 (0 for none), true as 1,
// and a histogram.Histogram as a histogram.
type metric struct {
	// The dotted path of the Go field, within Status or within the struct that the metric's
	// table describes.
	field string

	name string // the metric's name without the prefix foxmq_
	help string
}

// collector converts a snapshot of the status into metrics at each scrape. It counts nothing
// itself, so metrics cost nothing between scrapes, and always agree with /status.
type collector struct {
	status func() Status
	build  *prometheus.Desc
	wrong  *prometheus.Desc
	fields []column
	peers  []column // the metrics from gossip.PeerStatus
	seen   []column // the metrics from node.PeerStatus
	users  []column // the metrics from sources.Status
	bridge []column // the metrics from bridge.Status
	losses []column // the metrics from loss.Total
	closes []column // the metrics from repeats.Total
	limits []column // the metrics from inspect.Limit

	followers []column // the metrics from node.FollowerStatus
	forbidden []column // the metrics from trustvote.Forbidden
	fallbacks []column // the metrics from fallbackCount

	listeners      []column // the metrics from inspect.Listener
	listenerLimits []column // the same, for one that has a limit
}

// NewCollector returns a collector of the status that the function returns. The function must be
// safe for concurrent use.
func NewCollector(of func() Status) prometheus.Collector {
	return &collector{
		status: of,
		build:  prometheus.NewDesc("foxmq_build_info", "Version of the program; always 1.", []string{"version"}, nil),
		wrong: prometheus.NewDesc("foxmq_problems",
			"Problems of this kind that the node reports; foxmq status describes them.", []string{"kind"}, nil),
		fields: columns(reflect.TypeFor[Status](), metrics),
		peers:  columns(reflect.TypeFor[gossip.PeerStatus](), peerMetrics, "peer"),
		seen:   columns(reflect.TypeFor[node.PeerStatus](), nodePeerMetrics, "peer"),
		users:  columns(reflect.TypeFor[sources.Status](), sourceMetrics, "source"),
		bridge: columns(reflect.TypeFor[bridge.Status](), bridgeMetrics, "bridge"),
		losses: columns(reflect.TypeFor[loss.Total](), lossMetrics, "reason"),
		closes: columns(reflect.TypeFor[repeats.Total](), closeMetrics, "cause"),
		limits: columns(reflect.TypeFor[inspect.Limit](), limitMetrics, "limit"),

		followers: columns(reflect.TypeFor[node.FollowerStatus](), followerMetrics, "follower"),
		forbidden: columns(reflect.TypeFor[trustvote.Forbidden](), trustMetrics, "node"),
		fallbacks: columns(reflect.TypeFor[fallbackCount](), fallbackMetrics, "cause"),

		listeners:      columns(reflect.TypeFor[inspect.Listener](), listenerMetrics, "listener"),
		listenerLimits: columns(reflect.TypeFor[inspect.Listener](), listenerLimitMetrics, "listener"),
	}
}

func (c *collector) Describe(to chan<- *prometheus.Desc) {
	to <- c.build
	to <- c.wrong
	labelled := slices.Concat(c.peers, c.seen, c.users, c.bridge, c.losses, c.closes, c.limits, c.followers)
	for _, m := range slices.Concat(c.fields, labelled, c.forbidden, c.fallbacks, c.listeners, c.listenerLimits) {
		to <- m.desc
	}
}

func (c *collector) Collect(to chan<- prometheus.Metric) {
	s := c.status()
	to <- prometheus.MustNewConstMetric(c.build, prometheus.GaugeValue, 1, s.Version)
	count := map[string]float64{}
	for _, p := range s.Problems {
		count[p.Kind]++
	}
	for _, k := range kinds {
		if k.find != nil {
			to <- prometheus.MustNewConstMetric(c.wrong, prometheus.GaugeValue, count[k.name], k.name)
		}
	}
	collect(to, c.fields, reflect.ValueOf(s))
	for _, p := range s.Peers {
		collect(to, c.peers, reflect.ValueOf(p), fmt.Sprint(p.Member))
	}
	for _, p := range s.Node.Peers {
		collect(to, c.seen, reflect.ValueOf(p), fmt.Sprint(p.Member))
	}
	for _, f := range s.Followers {
		if f.Connected {
			collect(to, c.followers, reflect.ValueOf(f), fmt.Sprint(f.Number))
		}
	}
	for _, f := range s.Trust.counters() {
		collect(to, c.forbidden, reflect.ValueOf(f), fmt.Sprint(f.Node))
	}
	for _, l := range s.Listeners {
		collect(to, c.listeners, reflect.ValueOf(l), l.Name)
		if l.MaxConnections > 0 {
			collect(to, c.listenerLimits, reflect.ValueOf(l), l.Name)
		}
	}
	for _, u := range s.Sources {
		collect(to, c.users, reflect.ValueOf(u), u.Name)
	}
	for _, t := range s.Losses {
		// Refusals are counted by machine_…_refused_total.
		if reason, _ := loss.Named(t.Reason); !reason.Describe().Refusal {
			collect(to, c.losses, reflect.ValueOf(t), t.Reason)
		}
	}
	for _, t := range s.Closes {
		collect(to, c.closes, reflect.ValueOf(t), t.Cause)
	}
	for cause, n := range s.Unordered.Fallbacks {
		collect(to, c.fallbacks, reflect.ValueOf(fallbackCount{n}), cause)
	}
	for _, b := range s.Bridges {
		collect(to, c.bridge, reflect.ValueOf(b), b.Name)
	}
	for _, l := range s.Limits {
		collect(to, c.limits, reflect.ValueOf(l), cmp.Or(l.Setting, l.Name))
	}
}

func collect(to chan<- prometheus.Metric, all []column, of reflect.Value, labels ...string) {
	for _, m := range all {
		v, err := of.FieldByIndexErr(m.index)
		if err == nil && v.Kind() == reflect.Pointer {
			v = v.Elem()
		}
		if err == nil && v.IsValid() { // skip parts that this node lacks, and unknown values
			to <- m.metric(v, labels)
		}
	}
}

// column is a metric whose field path has been resolved.
type column struct {
	desc  *prometheus.Desc
	kind  prometheus.ValueType
	index []int // for reflect.Value.FieldByIndexErr
}

func (c column) metric(v reflect.Value, labels []string) prometheus.Metric {
	if h, ok := v.Interface().(histogram.Histogram); ok {
		return prometheus.MustNewConstHistogram(c.desc, h.Count(), h.Seconds, h.Cumulative(), labels...)
	}
	return prometheus.MustNewConstMetric(c.desc, c.kind, number(v), labels...)
}

// columns resolves the field paths of a table in the type t. An unknown field is a bug in
// the table.
func columns(t reflect.Type, table []metric, labels ...string) []column {
	all := make([]column, len(table))
	for i, m := range table {
		c := column{desc: prometheus.NewDesc("foxmq_"+m.name, m.help, labels, nil), kind: prometheus.GaugeValue}
		if strings.HasSuffix(m.name, "_total") {
			c.kind = prometheus.CounterValue
		}
		at := t
		for name := range strings.SplitSeq(m.field, ".") {
			if at.Kind() == reflect.Pointer {
				at = at.Elem()
			}
			f, ok := at.FieldByName(name)
			if !ok {
				panic("no field of the status: " + m.field)
			}
			c.index = append(c.index, f.Index...)
			at = f.Type
		}
		all[i] = c
	}
	return all
}

func number(v reflect.Value) float64 {
	switch is := v.Interface().(type) {
	case time.Duration:
		return is.Seconds()
	case time.Time:
		if is.IsZero() {
			return 0
		}
		return float64(is.UnixMilli()) / 1e3
	case bool:
		if is {
			return 1
		}
		return 0
	}
	return v.Convert(reflect.TypeFor[float64]()).Float()
}
