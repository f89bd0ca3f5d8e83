// Command simulate runs simulated clusters: many of them, to search for a violated invariant, or a
// single one, to watch it step by step. It is not part of the daemon.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math"
	"os"
	"os/signal"
	"runtime"
	"time"

	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/test/sim"
	"github.com/foxmq/foxmq/test/sim/picture"
)

// options are the command-line flags.
type options struct {
	seed    uint64
	seeds   int
	minutes float64
	kind    string
	members int
	replay  string
	workers int
	out     string
	watch   bool
	from    int
	to      int
	svg     string
	node    int
	rounds  string
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, os.Args[1:], os.Stdout); err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string, out io.Writer) error {
	var o options
	flags := flag.NewFlagSet("simulate", flag.ContinueOnError)
	flags.Uint64Var(&o.seed, "seed", 1, "the seed to run, or the first of -seeds")
	flags.IntVar(&o.seeds, "seeds", 0, "run this many seeds, and list the failures")
	flags.Float64Var(&o.minutes, "minutes", 0,
		"run all kinds of scenario in turn for this many minutes, and list the failures")
	flags.StringVar(&o.kind, "kind", "", "only scenarios of this kind")
	flags.IntVar(&o.members, "members", 0, "number of members in each cluster (default: chosen by the seed)")
	flags.StringVar(&o.replay, "replay", "", "the scenario to run, as printed in a failure report")
	flags.IntVar(&o.workers, "workers", runtime.NumCPU(), "how many clusters run at once")
	flags.StringVar(&o.out, "out", "", "file for the Markdown table of results of -seeds or -minutes")
	flags.BoolVar(&o.watch, "watch", false, "print each step of the run")
	flags.IntVar(&o.from, "from", 0, "the first step that -watch prints")
	flags.IntVar(&o.to, "to", math.MaxInt, "the last step that -watch prints")
	flags.StringVar(&o.svg, "svg", "", "file for an SVG picture of one node's hashgraph")
	flags.IntVar(&o.node, "node", -1, "the node whose hashgraph -svg draws (default: the last running one)")
	flags.StringVar(&o.rounds, "rounds", "1..8", "the range of rounds that -svg draws")
	flags.SetOutput(out)
	if err := flags.Parse(args); err != nil {
		return err
	}
	if o.seeds > 0 || o.minutes > 0 {
		return newSoak(o, out).run(ctx)
	}
	s, err := o.scenario(o.seed)
	if err != nil {
		return err
	}
	return o.single(s, out)
}

func (o *options) scenario(seed uint64) (s sim.Scenario, err error) {
	switch {
	case o.replay != "":
		s, err = sim.Parse(o.replay)
	case o.kind != "":
		s, err = sim.Named(o.kind, seed)
	default:
		s = sim.Random(seed)
	}
	if !consensus.MutationsBuilt && (s.Mutation != 0 || s.DriverMutation != 0) {
		return s, errors.New("the scenario has a planted bug; build simulate with -tags mutations")
	}
	if err == nil && o.members > 0 {
		s = s.Resized(o.members)
	}
	return s, err
}

// single runs one scenario. The steps and the picture that the flags ask for are written even if
// the run fails.
func (o *options) single(s sim.Scenario, out io.Writer) error {
	fmt.Fprintln(out, s)
	w := sim.New(s)
	if o.watch {
		w.Watch(func(step int, at time.Duration, text string) {
			if step >= o.from && step <= o.to {
				fmt.Fprintf(out, "%6d %12v  %s\n", step, at.Round(time.Microsecond), text)
			}
		})
	}
	r, failure := w.Run()
	if o.svg != "" {
		if err := o.draw(w, s); err != nil {
			return err
		}
	}
	if failure != nil {
		return failure
	}
	fmt.Fprintf(out, "%d rounds, %d events, %d steps, %v virtual\n", r.Rounds, r.Events, r.Steps,
		r.Elapsed.Round(time.Millisecond))
	return nil
}

// draw writes the picture that -svg asks for.
func (o *options) draw(w *sim.World, s sim.Scenario) error {
	var from, to int64
	if _, err := fmt.Sscanf(o.rounds, "%d..%d", &from, &to); err != nil {
		return fmt.Errorf("rounds %q are not like 3..6", o.rounds)
	}
	node := o.node
	if node < 0 {
		node = s.Members - 1 - s.Dead
	}
	events := w.Events(node)
	if events == nil {
		return errors.New("the node for -svg is faulty in this scenario, or has no events")
	}
	svg := picture.SVG(events, consensus.Config{Members: s.Members, Mutation: s.Mutation}, from, to)
	return os.WriteFile(o.svg, []byte(svg), 0o644)
}
