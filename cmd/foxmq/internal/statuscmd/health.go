package statuscmd

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/remote"
	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/config"
)

// NewHealth returns the command foxmq health.
func NewHealth() *cobra.Command {
	cmd := cmdline.NewCommand("health [CONFIG_DIR]", "Tell by the exit code whether the node on this machine is ready")
	cmd.Long = `Ask a running node whether it is ready for clients: the exit code is 0 if it is, and 1 if not. With
--live, ask only whether its process answers. Restart a node only if --live fails, since a node that
is not ready is often just waiting for other nodes.

With --spare, ask whether the cluster can do without this node now: the others have a quorum, have
caught up, and have its history. Ask before you stop a member or give it a new disk, one member at a
time. With fewer than four members the quorum needs them all, so the answer is for the data alone.
This question needs a token, which the command finds by itself for a node on this machine.

Without --admin-addr, the address comes from FOXMQ_ADMIN_ADDR, or from admin-addr in foxmq.toml of
CONFIG_DIR (default foxmq.d). With FOXMQ_ADMIN=A,B,C and no CONFIG_DIR, the command tells whether
any of those nodes is ready, and names the others that are not on standard error.`
	spare := cmd.Flags().Bool("spare", false, "ask whether the cluster can do without this node and its disk now")
	wait := cmd.Flags().Duration("wait", 0, "how long to go on asking until the answer is yes")
	beforeRestart := cmd.Flags().Bool("before-restart", false,
		"with --spare, do not wait for a backlog, a node that is down, or a lost quorum")
	readAccess := remote.BindAccessIf(cmd, spare, remote.TokenSettings...)
	addr := cmd.Flags().String("admin-addr", admin.DefaultAddr, "`host:port` of the node's admin listener")
	timeout := cmd.Flags().Duration("timeout", 2*time.Second, "how long to wait for the answer")
	live := cmd.Flags().Bool("live", false, "check only that the process answers, to decide whether to restart it")

	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		named := cmd.Flags().Changed("admin-addr")
		access, err := readAccess()
		if err != nil {
			return err
		}
		if err := config.MergeEnv(cmd.Flags(), os.Getenv); err != nil {
			return err
		}
		switch {
		case *spare && *live:
			return exit.Usagef("--spare and --live are different questions; give one of them")
		case *beforeRestart && !*spare:
			return exit.Usagef("--before-restart needs --spare")
		case *wait < 0:
			return exit.Usagef("--wait: want a time such as 10m")
		}

		nodes := remote.DefaultNodes(access, config.DefaultDir)
		if named {
			nodes = remote.Nodes{access.Client(*addr)}
		} else if len(args) > 0 {
			nodes = remote.Nodes{remote.LocalClient(access, args[0])}
		}
		nodes.Within(*timeout)
		if *spare {
			return askSpare(cmd, nodes, *wait, *beforeRestart)
		}

		probe := (*apiclient.Client).Ready
		if *live {
			probe = (*apiclient.Client).Live
		}

		var answer string
		var others []error
		err = untilYes(cmd, *wait, func() (final bool, err error) {
			answer, others, err = probeNodes(cmd.Context(), nodes, probe)
			return isRefused(err), err
		})
		for _, failure := range others {
			access.Warn(failure.Error())
		}
		if err == nil {
			fmt.Fprintln(cmd.OutOrStdout(), answer)
		}
		return err
	}
	return cmd
}

// probeNodes returns the answer of the first node that is ready, and the failures of the others. One
// node decides, but whoever waits for it before stopping the next must know of the others.
func probeNodes(
	ctx context.Context, nodes remote.Nodes, probe func(*apiclient.Client, context.Context) (string, error),
) (answer string, others []error, _ error) {
	node, err := apiclient.FirstReady(ctx, nodes)
	if err != nil {
		return "", nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, node.Timeout)
	defer cancel()
	answers := make([]string, len(nodes))
	failures := nodes.Each(func(i int, node *apiclient.Client) (err error) {
		answers[i], err = probe(node, ctx)
		return err
	})

	chosen := slices.Index(nodes, node)
	for i, failure := range failures {
		if failure != nil && i != chosen {
			others = append(others, nodes[i].WithAddr(failure))
		}
	}
	return answers[chosen], others, failures[chosen]
}
