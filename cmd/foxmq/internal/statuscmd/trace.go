package statuscmd

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/remote"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/trace"
	"github.com/foxmq/foxmq/internal/util/pace"
)

const traceLong = `Follow messages through all nodes, and print how long each step took.

KIND is client (VALUE is a client id), topic (a topic filter) or address (an address such as
192.0.2.7, or a prefix such as 192.0.2.0/24). A client's trace covers the messages that it publishes
or receives. Ctrl-C ends the trace.

A trace on a member covers all members. A follower traces only itself, so ask it about its own
clients.`

// traceEvery is how often the command polls the node for the trace.
const traceEvery = 500 * time.Millisecond

type traceOptions struct {
	For     time.Duration `flag:"for" default:"10m" from:"1s" to:"1h" help:"stop after this time"`
	Count   int           `flag:"count" short:"C" default:"100" from:"1" to:"500" help:"stop after this many messages, apart from refused ones"`
	Payload string        `flag:"payload" default:"hidden" of:"hidden,text,hex" help:"how to show the first KiB of each payload: hidden, text or hex"`
	JSON    bool          `flag:"json" help:"print a line of JSON for each message"`
}

// NewTrace returns the command foxmq trace.
func NewTrace() *cobra.Command {
	var o traceOptions
	cmd := cmdline.NewCommand("trace KIND VALUE",
		"Follow messages through the cluster, and show how long each step takes")
	cmd.Long = traceLong
	cmd.ValidArgs = []string{"client", "topic", "address"}
	remote.Command(cmd, func(cmd *cobra.Command, node *apiclient.Client, args []string) error {
		spec, err := o.spec(args[0], args[1])
		if err != nil {
			return exit.AsUsage(err)
		}
		t := tracing{
			cmd:     cmd,
			node:    node,
			spec:    spec,
			print:   printSteps,
			seen:    map[string]int{},
			printed: map[string]int{},
			silent:  map[int]bool{},
		}
		if o.JSON {
			t.print = func(w io.Writer, m *trace.Message) error { return json.NewEncoder(w).Encode(m) }
		}
		return t.run()
	})
	config.Bind(cmd.Flags(), &o)
	return cmd
}

func (o *traceOptions) spec(kind, value string) (*trace.Spec, error) {
	s := &trace.Spec{Seconds: int(o.For.Seconds()), MaxMessages: o.Count, PayloadEncode: o.Payload}
	switch kind {
	case "client":
		s.Type, s.ClientID = "clientid", value
	case "topic":
		s.Type, s.Topic = "topic", value
	case "address":
		s.Type, s.IPAddress = "ip_address", value
	default:
		return nil, fmt.Errorf("unknown kind %q: want client, topic or address", kind)
	}
	return s, s.Check()
}

// tracing holds the state of one run of foxmq trace.
type tracing struct {
	cmd   *cobra.Command
	node  *apiclient.Client
	spec  *trace.Spec
	print func(io.Writer, *trace.Message) error

	seen, printed map[string]int // by message ID: how many steps were seen and printed
	silent        map[int]bool   // the nodes for which a warning about missing steps was already printed
}

// run starts the trace, follows it and deletes it. Ctrl-C does not cancel requests in progress, so
// that the trace is always deleted.
func (t *tracing) run() error {
	interrupted, stop := cmdline.Interruptible(t.cmd.Context())
	defer stop()
	ctx := context.WithoutCancel(interrupted)

	if err := t.node.StartTrace(ctx, t.spec); err != nil {
		return err
	}
	t.cmd.PrintErrf("foxmq: trace %s is on; Ctrl-C ends it\n", t.spec.Name)

	var err error
	for done := false; !done && err == nil; {
		done, err = t.show(ctx, !pace.Sleep(interrupted, traceEvery))
	}

	deleteErr := t.node.DeleteTrace(ctx, t.spec.Name)
	return cmp.Or(err, deleteErr)
}

// show prints the traced messages that got no new steps since the previous call, and so are
// probably complete. If "last" is true it prints the incomplete ones too. A message that gets more
// steps later is printed again.
func (t *tracing) show(ctx context.Context, last bool) (done bool, err error) {
	log, err := t.node.Trace(ctx, t.spec.Name)
	for _, s := range log.Silent {
		if !t.silent[s.Node] {
			t.silent[s.Node] = true
			t.cmd.PrintErrf("foxmq: the steps of node %d are missing: %s\n", s.Node, output.EscapeControls(s.Reason))
		}
	}

	done = last || log.Status == trace.Stopped
	for _, m := range log.Messages {
		switch steps := len(m.Steps); {
		case steps > t.seen[m.ID] && !last:
			t.seen[m.ID] = steps
			done = false
		case steps > t.printed[m.ID] && err == nil:
			t.printed[m.ID] = steps
			err = t.print(t.cmd.OutOrStdout(), &m)
		}
	}
	return done, err
}

// printSteps prints a message's steps as a table, followed by the time spent in each phase.
func printSteps(w io.Writer, m *trace.Message) error {
	head := fmt.Sprintf("%s  %q", m.At.Local().Format("15:04:05.000"), m.Topic)
	if m.ClientID != "" {
		head += fmt.Sprintf(" from %q", m.ClientID)
	}
	lines := []string{fmt.Sprintf("%s, QoS %d, %d B", head, m.QoS, m.Size)}
	if m.Unordered {
		lines[0] += ", unordered"
	}
	if m.Payload != "" {
		lines = append(lines, fmt.Sprintf("payload: %q", m.Payload))
	}
	const row = "%10s %10s  %4v  %-12s  %s"
	lines = append(lines, fmt.Sprintf(row, "AT ms", "TOOK ms", "NODE", "STEP", "DETAIL"))
	for _, s := range m.Steps {
		detail := output.EscapeControls(s.Detail)
		if s.ClientID != "" {
			detail = strconv.Quote(s.ClientID) + " " + detail
		}
		line := fmt.Sprintf(row, millis(s.At), millis(s.Took), s.Node, output.EscapeControls(string(s.Kind)), detail)
		lines = append(lines, strings.TrimRight(line, " "))
	}
	if m.Omitted > 0 {
		lines = append(lines, fmt.Sprintf("further receivers, not shown: %d", m.Omitted))
	}
	lines = append(lines, timeSpent(m.Steps))
	if len(m.Clocks) > 1 {
		var others []string
		for _, c := range m.Clocks[1:] {
			others = append(others,
				fmt.Sprintf("node %d %+.3f ±%s", c.Node, c.Ahead.Seconds()*1e3, millis(c.Uncertainty)))
		}
		lines = append(lines,
			fmt.Sprintf("clocks against node %d, in ms: %s", m.Clocks[0].Node, strings.Join(others, ", ")))
	}
	_, err := fmt.Fprint(w, strings.Join(lines, "\n"), "\n\n")
	return err
}

// phases maps a kind of step to the name of the phase that ends with that step.
var phases = map[trace.Kind]string{
	trace.Pooled: "checks", trace.Packed: "pool", trace.Sent: "log", trace.Stored: "log", trace.Arrived: "network",
	trace.Decided: "consensus", trace.Applied: "backlog", trace.Written: "delivery", trace.Bypassed: "checks",
}

// timeSpent returns a line that splits a message's time until its last delivery into phases, or
// that says why it was not delivered.
func timeSpent(steps []trace.Step) string {
	last := len(steps) - 1
	for last >= 0 && steps[last].Kind != trace.Written {
		last--
	}
	switch has := func(k trace.Kind) bool {
		return slices.ContainsFunc(steps, func(s trace.Step) bool { return s.Kind == k })
	}; {
	case last >= 0:
	case has(trace.Refused):
		return "refused: nobody gets it"
	case has(trace.Received) && !has(trace.Applied) && !has(trace.Bypassed):
		return "not ordered so far"
	default:
		return "written to no client so far"
	}
	var spent []string
	var before time.Duration
	end := steps[last]
	for i, s := range steps[:last+1] {
		elsewhere := s.Node != end.Node &&
			(s.Kind == trace.Arrived || s.Kind == trace.Decided || s.Kind == trace.Applied)
		if name := phases[s.Kind]; name != "" && !elsewhere && (s.Kind != trace.Written || i == last) {
			spent, before = append(spent, name+" "+millis(s.At-before)), s.At
		}
	}
	return fmt.Sprintf("%s ms to %q: %s", millis(end.At), end.ClientID, strings.Join(spent, ", "))
}

func millis(d time.Duration) string { return fmt.Sprintf("%.3f", d.Seconds()*1e3) }
