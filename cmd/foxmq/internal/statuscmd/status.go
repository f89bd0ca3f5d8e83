package statuscmd

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/remote"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/admin/status"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/util/container"
)

// NewStatus returns the command foxmq status.
func NewStatus() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "status [ADMIN_ADDR...]",
		Short: "Show the state of the cluster, as reported by one or more nodes",
		Long: `Show the state of running nodes, one line for each. The exit code is 1 if a node does not answer.
Without an address, the command asks the node in FOXMQ_ADMIN_ADDR, or those in FOXMQ_ADMIN, of which
one answer is enough, or else the node on this machine. From a directory of tokens, each node is
sent only its own.

A second table shows the members that were not asked, as the other nodes see them: whether they are
connected and for how long, how far their clocks are ahead, and the highest machine level that they
support. A third table is that of foxmq follower list; for more than 20 followers it needs --verbose.
The last table has the listeners.

Below the tables is each node's load in the last 5 seconds; --verbose adds its traffic with each
peer. A node that is catching up shows its progress and the time left.

Then follows a line for each cause of problems in the cluster, with its hosts and its remedy. Its
consequences are indented beneath it. Without a token, or if only followers are asked, these are
just the problems of the asked nodes. With --json, the field "problems" has all problems of each
node. Lines that begin with "earlier" are not current problems: they say which messages the asked
nodes have dropped since they started.

LAG is how many transactions a node is behind the most advanced node that was asked. Nodes with the
same INDEX must have the same HASH. With --verbose, UNANSWERED is how many of the node's events the
peer has not acknowledged yet, and DELAY is the node's estimate of how long a message takes to reach
the peer.`,
	}
	readAccess := remote.BindAccess(cmd, remote.TokenSettings...)
	addr := cmd.Flags().String("admin-addr", "", "`host:port` of a node's admin listener, like an argument")
	verbose := cmd.Flags().BoolP("verbose", "v", false, "show each node's peers too")
	again := cmd.Flags().BoolP("watch", "w", false, "refresh every second, until Ctrl-C")
	asJSON := cmd.Flags().Bool("json", false, "print the nodes' complete status as JSON")
	timeout := cmd.Flags().Duration("timeout", 2*time.Second, "how long to wait for the answers")

	cmd.RunE = func(cmd *cobra.Command, addrs []string) error {
		access, err := readAccess()
		if err != nil {
			return err
		}

		if *addr != "" {
			addrs = append(addrs, *addr)
		}
		nodes := remote.Nodes(container.Map(addrs, access.Client))
		if len(nodes) == 0 {
			nodes = remote.DefaultNodes(access, config.DefaultDir)
		}
		nodes.Within(*timeout).WarnOfSharedToken(cmd.Context())

		show := func(ctx context.Context, w io.Writer) error {
			answers, err := askAll(ctx, nodes, *timeout)
			answered := slices.ContainsFunc(answers, func(a answer) bool { return a.Error == "" })
			if err != nil && answered && len(addrs) == 0 { // the command line has demanded no particular node
				for _, one := range output.SplitErrors(err) {
					access.Warn(one.Error())
				}
				err = nil
			}

			if *asJSON {
				return errors.Join(output.WriteJSON(w, answers), err)
			}
			problems := askProblems(ctx, nodes, answers)
			hosts := askHosts(ctx, nodes, answers)
			return errors.Join(writeTable(w, answers, problems, hosts, *verbose), err)
		}
		if *again {
			return watch(cmd, show)
		}
		return show(cmd.Context(), cmd.OutOrStdout())
	}
	return cmd
}

// answer is one node's status. Its exported fields are the output of --json.
type answer struct {
	Addr  string `json:"addr"`
	Error string `json:"error,omitempty"` // why there is no answer; empty if the node answered

	// As the node sent it, including fields that this version does not know.
	Body json.RawMessage `json:"status,omitempty"`

	status status.Status // the fields of Body that this version knows
}

// askAll asks all nodes at once and returns their answers in the same order. The error names each
// node that did not answer.
func askAll(ctx context.Context, nodes remote.Nodes, timeout time.Duration) ([]answer, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()

	answers := make([]answer, len(nodes))
	failures := nodes.Each(func(i int, node *apiclient.Client) error {
		s, body, err := node.Status(ctx)
		answers[i] = answer{Addr: node.Addr, Body: body, status: s}
		if err != nil {
			answers[i].Error = err.Error()
		}
		return node.WithAddr(err)
	})
	return answers, errors.Join(failures...)
}
