package admincmd

import (
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/remote"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/util/hint"
)

const drainLong = `Move a node's clients to the other nodes, before you stop or remove the node. A member keeps taking
part in consensus. The command warns if stopping the node would lose the quorum.

First /readyz reports "draining", so that load balancers stop using the node. After --wait, the node
refuses new clients and disconnects the connected ones at --rate, with reason code 0x9C (use another
server) and another node's server-reference for their listener. Before that, their publishes are
acknowledged. Their wills are published, and they can resume their sessions on any node.

The command returns when no client is left and the cluster has recorded the disconnections. It fails
if the node cannot record them, as with a full disk or without a quorum. The node goes on draining
until --undo or a restart.`

// NewDrain returns the command foxmq drain.
func NewDrain() *cobra.Command {
	var o struct {
		Rate int           `flag:"rate" default:"100" from:"1" to:"1000000" help:"how many clients to disconnect per second"`
		Wait time.Duration `flag:"wait" default:"5s" from:"0" to:"1h" help:"time for load balancers to notice, before the first client is disconnected"`
		Undo bool          `flag:"undo" help:"stop draining and accept clients again"`
	}
	cmd := cmdline.NewCommand("drain", "Send a node's clients to the other nodes")
	cmd.Long = drainLong
	remote.NodeCommand(cmd, func(cmd *cobra.Command, node *apiclient.Client, _ []string) error {
		if o.Undo {
			return node.UndoDrain(cmd.Context())
		}

		wait := int((max(o.Wait, 0) + time.Second - 1) / time.Second)
		if err := node.StartDrain(cmd.Context(), o.Rate, wait); err != nil {
			return err
		}
		fmt.Fprintf(cmd.OutOrStdout(), "draining: clients leave in %d s, %d a second\n", wait, o.Rate)
		return awaitDrained(cmd, node)
	})
	config.Bind(cmd.Flags(), &o)
	return cmd
}

// drainReportTimeout is how long the command waits for a node that has no clients left but cannot
// report that to the cluster.
const drainReportTimeout = 5 * time.Second

func awaitDrained(cmd *cobra.Command, node *apiclient.Client) error {
	lastHealthy := time.Now() // when the node last had no problem
	warned := ""
	for printed := 0; ; time.Sleep(250 * time.Millisecond) {
		p, err := node.DrainProgress(cmd.Context())
		if p.Problem == "" {
			lastHealthy = time.Now()
		}
		if p.Warning != "" && p.Warning != warned {
			warned = p.Warning
			output.Warn(cmd.ErrOrStderr(), warned)
		}

		switch {
		case err != nil:
			return err
		case !p.Draining:
			return errors.New("the node takes clients again: the drain was undone, or the node restarted")
		case time.Since(lastHealthy) > drainReportTimeout:
			return hint.With(fmt.Errorf("the clients are gone, but the node cannot tell the cluster: %s", p.Problem),
				"the node can be stopped; the other members take over its clients' work after --node-timeout, if they have a quorum")
		case p.Clients == nil, p.Problem != "":
		case *p.Clients == 0:
			fmt.Fprintln(cmd.OutOrStdout(), "drained; foxmq drain --undo lets clients in again")
			return nil
		case *p.Clients != printed:
			printed = *p.Clients
			fmt.Fprintf(cmd.OutOrStdout(), "clients left: %d\n", printed)
		}
	}
}
