package admincmd

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/remote"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/admin/drain"
	"github.com/foxmq/foxmq/internal/config"
)

const rebalanceLong = `Even out the clients, for example after a rolling restart. Run it for one node after another.

The node disconnects the clients that it has above the mean of the ready nodes, with reason code
0x9C (use another server) and an emptier node's server-reference. It makes one pass and refuses
nobody, so a client that knows no other node comes back. The command reports how many did. It needs
a quorum. Only members take part.

Clients that hold or wait for a claim stay, and so do workers that have a job. Without --all, so do
clients with a will, which would be published, and clients with subscriptions in a clean session,
which would miss messages.

If you interrupt the command, the node goes on until it is done, or until --stop.`

// NewRebalance returns the command foxmq rebalance.
func NewRebalance() *cobra.Command {
	var o struct {
		Rate   int  `flag:"rate" default:"100" from:"1" to:"1000000" help:"how many clients to disconnect per second"`
		All    bool `flag:"all" help:"also move clients with a will, or with subscriptions in a clean session"`
		DryRun bool `flag:"dry-run" help:"only print how many clients would move"`
		Stop   bool `flag:"stop" help:"stop the rebalance that is running"`
	}
	cmd := cmdline.NewCommand("rebalance", "Send a node's excess clients to emptier nodes")
	cmd.Long = rebalanceLong
	remote.NodeCommand(cmd, func(cmd *cobra.Command, node *apiclient.Client, _ []string) error {
		switch {
		case o.Stop && o.DryRun:
			return exit.Usagef("--stop has no dry run; leave out one of the two flags")
		case o.Stop:
			return node.StopRebalance(cmd.Context())
		}

		request := drain.Request{Rate: o.Rate, All: o.All, DryRun: o.DryRun}
		plan, err := node.StartRebalance(cmd.Context(), request)
		if err != nil {
			return err
		}
		printRebalancePlan(cmd.OutOrStdout(), request, plan)
		if !plan.Running {
			return nil
		}
		return awaitRebalanced(cmd, node)
	})
	config.Bind(cmd.Flags(), &o)
	return cmd
}

func printRebalancePlan(w io.Writer, request drain.Request, plan drain.Rebalance) {
	fmt.Fprintf(w, "clients: %d on this node, %d on average; ready nodes: %d\n", plan.Clients, plan.Mean, plan.Nodes)

	switch tied := plan.Spared - plan.NoTarget; {
	case tied == 0:
	case request.All:
		fmt.Fprintf(w, "spared: %d with claims or jobs\n", tied)
	default:
		fmt.Fprintf(w, "spared: %d with claims, jobs, wills or clean-session subscriptions; see --all\n", tied)
	}
	if plan.NoTarget > 0 {
		fmt.Fprintf(w, "spared: %d whose listener or user no emptier node can serve\n", plan.NoTarget)
	}

	switch {
	case plan.Planned == 0:
		fmt.Fprintln(w, "nothing to move")
	case request.DryRun:
		fmt.Fprintf(w, "would move %d\n", plan.Planned)
	default:
		fmt.Fprintf(w, "moving %d, %d a second\n", plan.Planned, request.Rate)
	}
}

func awaitRebalanced(cmd *cobra.Command, node *apiclient.Client) error {
	for printed := 0; ; time.Sleep(250 * time.Millisecond) {
		p, err := node.RebalanceProgress(cmd.Context())
		switch {
		case err != nil:
			return err
		case p.Nodes == 0:
			return errors.New("the node has restarted; run the command again")
		case p.Problem != "":
			return fmt.Errorf("the rebalance ended after %d of %d clients: %s", p.Sent, p.Planned, p.Problem)
		case !p.Running:
			fmt.Fprintf(cmd.OutOrStdout(), "rebalanced: %d sent away, %d came back\n", p.Sent, p.Returned)
			return nil
		case p.Sent != printed:
			printed = p.Sent
			fmt.Fprintf(cmd.OutOrStdout(), "sent away: %d\n", printed)
		}
	}
}
