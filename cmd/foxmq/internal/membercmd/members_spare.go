package membercmd

import (
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/remote"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/cluster/membership"
)

// firstAnswer asks all nodes at once, and returns the first answer, or nil if all fail.
func firstAnswer[T any](
	ctx context.Context, nodes remote.Nodes, ask func(*apiclient.Client, context.Context) (T, error),
) *T {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	answers, _, _ := remote.Gather(ctx, nodes, func(node *apiclient.Client, ctx context.Context) (T, error) {
		answer, err := ask(node, ctx)
		if err == nil {
			cancel()
		}
		return answer, err
	})
	if i := slices.IndexFunc(answers, func(a *T) bool { return a != nil }); i >= 0 {
		return answers[i]
	}
	return nil
}

// writeFetching prints a line for each member that still fetches a part of the history.
func writeFetching(ctx context.Context, w io.Writer, nodes remote.Nodes) {
	reports := firstAnswer(ctx, nodes, (*apiclient.Client).Nodes)
	if reports == nil {
		return
	}
	for _, n := range reports.Data {
		if text := n.History.StillFetches(); text != "" {
			fmt.Fprintf(w, "node %d %s\n", n.Node, text)
		}
	}
}

// warnOfNeededMembers warns if the cluster cannot do without the data of the members that leave. The
// change is safe all the same, as long as they keep running to hand it over.
func warnOfNeededMembers(cmd *cobra.Command, nodes remote.Nodes, leaving []int) {
	if len(leaving) == 0 {
		return
	}
	ask := func(node *apiclient.Client, ctx context.Context) (inspect.Spare, error) {
		return node.Spare(ctx, leaving...)
	}
	answer := firstAnswer(cmd.Context(), nodes, ask)
	if answer == nil {
		return
	}

	needed := false
	for _, o := range answer.Obstacles {
		// The answer is about the present list's quorum. The next one's is for quorumForecast.
		if o.Kind != inspect.ObstacleQuorum {
			needed = true
			output.Warn(cmd.ErrOrStderr(), output.Printable(o.Text))
		}
	}
	if needed {
		output.Warn(cmd.ErrOrStderr(), fmt.Sprintf(
			"the cluster cannot do without %s yet; keep the disk until the node has stopped by itself",
			membership.Name(leaving)))
	}
}
