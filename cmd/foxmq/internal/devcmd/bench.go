package devcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/internal/client/bench"
	"github.com/foxmq/foxmq/internal/util/buildinfo"
	"github.com/foxmq/foxmq/internal/util/container"
)

const benchLong = `Measure throughput, latency and resource use on loopback. Each run starts a fresh broker: a single
FoxMQ node (target one), a cluster of four with publishers and subscribers on different nodes
(target four), or Mosquitto if it is installed. Each workload runs once on every target per round,
and the table shows the medians of the rounds.

With --addr, publishers connect to the first half of the addresses and subscribers to the rest. An
address may be a URL such as mqtts://a. The clients then use FOXMQ_USERNAME, FOXMQ_PASSWORD and
FOXMQ_CAFILE, and need the topics foxmq-bench/#.

Progress goes to standard error. The exit code is 0 if everything could be measured.`

// benchmark holds the flags of foxmq bench.
type benchmark struct {
	workloads []string
	targets   []string
	addrs     []string
	config    bench.Config
	idle      time.Duration
	markdown  bool
	out, err  io.Writer
}

// NewBench returns the command foxmq bench.
func NewBench() *cobra.Command {
	b := &benchmark{}
	cmd := cmdline.NewCommand("bench", "Measure throughput and latency, and compare with Mosquitto if it is installed")
	cmd.Long = benchLong
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		b.out, b.err = cmd.OutOrStdout(), cmd.ErrOrStderr()
		ctx, stop := cmdline.Interruptible(cmd.Context())
		defer stop()
		return b.run(ctx)
	}
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.StringSliceVar(&b.workloads, "workload", nil,
		"`name` of a workload to measure; may be repeated (default: all): "+strings.Join(workloadNames(), ", "))
	flags.StringSliceVar(&b.targets, "target", nil,
		"`name` of a broker to measure; may be repeated: one, four, mosquitto (default: all that are available)")
	flags.StringSliceVar(&b.addrs, "addr", nil,
		"`host:port` of a broker that is already running, to measure instead of the targets")
	flags.DurationVar(&b.config.Duration, "duration", 3*time.Second, "`time` for which each run is measured")
	flags.DurationVar(&b.config.Warmup, "warmup", time.Second,
		"`time` for which each run warms up before it is measured")
	flags.IntVar(&b.config.Rounds, "rounds", 3, "`number` of runs of each workload with each broker")
	flags.DurationVar(&b.idle, "idle", 5*time.Second,
		"`time` to measure a cluster of four without clients; 0: skip this")
	flags.BoolVar(&b.markdown, "markdown", false, "print the table as Markdown")
	return cmd
}

func workloadNames() []string {
	return container.Map(bench.Workloads, func(w bench.Workload) string { return w.Name })
}

// run runs the benchmark and prints the report. After an error it still prints the results so far.
func (b *benchmark) run(ctx context.Context) (err error) {
	switch {
	case b.config.Rounds < 1:
		return exit.Usagef("--rounds %d: want 1 or more", b.config.Rounds)
	case b.config.Duration <= 0:
		return exit.Usagef("--duration %v: want more than 0", b.config.Duration)
	case b.config.Warmup <= 0:
		return exit.Usagef("--warmup %v: want more than 0", b.config.Warmup)
	case strings.Contains(strings.Join(b.addrs, ""), "@"):
		return exit.Usagef("--addr is printed in the table; put the login into FOXMQ_USERNAME and FOXMQ_PASSWORD")
	case b.idle < 0:
		return exit.Usagef("--idle %v: want 0 or more", b.idle)
	}

	b.config.Workloads, err = b.chooseWorkloads()
	if err != nil {
		return err
	}
	b.config.Targets, err = b.chooseTargets()
	if err != nil {
		return err
	}
	runtime.LockOSThread() // Linux kills a child when the thread that started it ends
	defer runtime.UnlockOSThread()
	fmt.Fprintf(b.out, "foxmq %s, %s/%s, %d processors; %d rounds of %v\n\n",
		buildinfo.Version(), runtime.GOOS, runtime.GOARCH, runtime.NumCPU(), b.config.Rounds, b.config.Duration)
	b.config.Progress = func(line string) { fmt.Fprintln(b.err, line) }
	report, err := bench.Run(ctx, b.config)
	four := slices.IndexFunc(b.config.Targets, func(t bench.Target) bool { return t.Name == targetFour })
	if err == nil && four >= 0 && b.idle > 0 {
		report.Idle, err = bench.Idle(ctx, b.config.Targets[four], b.idle, countEvents)
	}
	return errors.Join(err, report.Write(b.out, b.markdown))
}

func (b *benchmark) chooseWorkloads() ([]bench.Workload, error) {
	if len(b.workloads) == 0 {
		return bench.Workloads, nil
	}
	var chosen []bench.Workload
	for _, name := range b.workloads {
		i := slices.Index(workloadNames(), name)
		if i < 0 {
			return nil, exit.Usagef("--workload %s: want one of %s", name, strings.Join(workloadNames(), ", "))
		}
		chosen = append(chosen, bench.Workloads[i])
	}
	return chosen, nil
}

// chooseTargets returns the brokers to measure. A missing Mosquitto is an error only if --target
// names it.
func (b *benchmark) chooseTargets() ([]bench.Target, error) {
	if len(b.addrs) > 0 {
		return []bench.Target{runningTarget(b.addrs)}, nil
	}
	names := b.targets
	if len(names) == 0 {
		names = []string{targetOne, targetFour}
		if _, err := findMosquitto(); err == nil {
			names = append(names, bench.Reference)
		}
	}
	var chosen []bench.Target
	for _, name := range names {
		switch name {
		case targetOne:
			chosen = append(chosen, clusterTarget(name, 1))
		case targetFour:
			chosen = append(chosen, clusterTarget(name, 4))
		case bench.Reference:
			path, err := findMosquitto()
			if err != nil {
				return nil, err
			}
			chosen = append(chosen, mosquittoTarget(path))
		default:
			return nil, exit.Usagef("--target %s: want one, four or mosquitto", name)
		}
	}
	return chosen, nil
}
