package foxmq

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/foxmq/foxmq/internal/client/bench"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/store"
)

// manyToOne is the load of BenchmarkDurabilityOfBrokers.
var manyToOne = bench.Workload{
	Name: "many-to-one", Title: "100 → 1, QoS 1, 256 B",
	Publishers: 100, Subscribers: 1, QoS: 1, Size: 256, Window: 10_000, Inflight: 100,
}

// keepsNothing names the target whose nodes have a disk that keeps nothing; the others' names are
// settings of --durability.
const keepsNothing = "none"

// BenchmarkDurabilityOfBrokers compares what clients get of brokers that write, or sync, what
// they must not lose, with what they get of brokers that keep nothing: 100 publishers at QoS 1
// and a subscriber on loopback, in one process with all nodes. The brokers take turns; what is
// reported are the medians of the ratios within a turn, and those of the rates. -benchtime 7x is
// seven turns.
func BenchmarkDurabilityOfBrokers(b *testing.B) {
	for _, nodes := range []int{1, 4} {
		b.Run(fmt.Sprintf("nodes=%d", nodes), func(b *testing.B) {
			config := bench.Config{
				Workloads: []bench.Workload{manyToOne}, Rounds: 1, Warmup: 2 * time.Second, Duration: 2 * time.Second,
			}
			for _, durability := range []string{keepsNothing, "flush", "sync"} {
				config.Targets = append(config.Targets, clusterTarget(durability, nodes, func(o *Options) {
					if o.Durability = durability; durability == keepsNothing {
						o.Durability, o.disk = "flush", func(s *store.Store) node.Disk { return &hollow{Disk: s} }
					}
				}))
			}
			var turns []*bench.Report
			for b.Loop() {
				turn, err := bench.Run(b.Context(), config)
				if err != nil {
					b.Fatal(err)
				}
				turns = append(turns, turn)
			}
			compare(b, turns, "flush", keepsNothing)
			compare(b, turns, "sync", "flush")
		})
	}
}

// compare reports how many more messages per second one target delivers than the other, how much
// more processor time each of them takes, clients included, and how many the first one delivers.
func compare(b *testing.B, turns []*bench.Report, one, other string) {
	var rates, ratios, costs []float64
	for _, turn := range turns {
		x, y := turn.Results(manyToOne.Name, one)[0], turn.Results(manyToOne.Name, other)[0]
		if x.Note != "" || y.Note != "" {
			b.Fatalf("%s: %q, %s: %q", one, x.Note, other, y.Note)
		}
		rates = append(rates, x.Rate())
		ratios = append(ratios, x.Rate()/y.Rate())
		costs = append(costs, x.Cost()/y.Cost())
	}
	for unit, values := range map[string][]float64{
		one + "-msg/s": rates, one + "/" + other: ratios, one + "/" + other + "-cpu": costs,
	} {
		slices.Sort(values)
		b.ReportMetric(values[len(values)/2], unit)
	}
}

// BenchmarkHook compares a node with an empty hook, which sees every message before it is ordered,
// with one that has none.
func BenchmarkHook(b *testing.B) {
	config := bench.Config{
		Workloads: []bench.Workload{manyToOne}, Rounds: 1, Warmup: time.Second, Duration: 2 * time.Second,
		Targets: []bench.Target{
			clusterTarget("none", 1, func(*Options) {}),
			clusterTarget("hook", 1, func(o *Options) {
				o.Hooks = []Hooks{{Publish: func(context.Context, *ClientInfo, *Message) error { return nil }}}
			}),
		},
	}
	var turns []*bench.Report
	for b.Loop() {
		turn, err := bench.Run(b.Context(), config)
		if err != nil {
			b.Fatal(err)
		}
		turns = append(turns, turn)
		slices.Reverse(config.Targets) // in case it matters which runs first
	}
	compare(b, turns, "hook", "none")
}

// clusterTarget is a cluster in this process, whose options are changed.
func clusterTarget(name string, nodes int, change func(*Options)) bench.Target {
	return bench.Target{
		Name: name,
		Start: func(ctx context.Context) (broker bench.Broker, stop func() error, err error) {
			dir, err := os.MkdirTemp("", "foxmq-bench-")
			if err != nil {
				return broker, nil, err
			}
			ctx, cancel := context.WithCancel(ctx)
			var group errgroup.Group
			stop = func() error {
				cancel()
				return errors.Join(group.Wait(), os.RemoveAll(dir))
			}
			options, err := LocalCluster(dir, nodes)
			if err != nil {
				return broker, nil, errors.Join(err, stop())
			}
			broker.PIDs = []int{os.Getpid()}
			var servers []*Server
			for _, o := range options {
				o.AllowAnonymousLogin = true
				change(&o)
				s, err := New(o)
				if err != nil {
					return broker, nil, errors.Join(err, stop())
				}
				group.Go(func() error { return s.Run(ctx) })
				servers = append(servers, s)
			}
			for _, s := range servers {
				if err := s.Ready(ctx); err != nil {
					return broker, nil, errors.Join(err, stop())
				}
				broker.Addrs = append(broker.Addrs, s.Addr("mqtt").String())
			}
			return broker, stop, nil
		},
	}
}

// hollow is a disk that takes everything and keeps nothing.
type hollow struct {
	node.Disk
	segment uint64
}

func (h *hollow) Append([]store.Record, bool) error   { return nil }
func (h *hollow) Commit(store.Checkpoint) error       { return nil }
func (h *hollow) Rotate() (segment uint64, err error) { h.segment++; return h.segment, nil }
