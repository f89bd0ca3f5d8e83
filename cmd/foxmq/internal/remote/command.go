package remote

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/util/container"
)

// adminTimeout is the default of --timeout. It is long enough to receive the error of a node that
// has no quorum. A node of a slow cluster waits longer.
const adminTimeout = 10 * time.Second

// Func is the body of a command that sends requests to a node's admin listener.
type Func func(cmd *cobra.Command, node *apiclient.Client, args []string) error

// Command adds the flags for an admin listener to cmd, and makes it call run with a client
// for that listener. Of several nodes in FOXMQ_ADMIN, it takes the first that is ready.
func Command(cmd *cobra.Command, run Func) *cobra.Command {
	return WithNodes(cmd, OnFirstReady(run))
}

// OnFirstReady makes run the body of a command for several nodes. It gets the first that is ready.
func OnFirstReady(run Func) func(*cobra.Command, Nodes, []string) error {
	return func(cmd *cobra.Command, nodes Nodes, args []string) error {
		node, err := apiclient.FirstReady(cmd.Context(), nodes)
		if err != nil {
			return err
		}
		return run(cmd, node, args)
	}
}

// NodeCommand is Command for a command that acts on one particular node, which it must
// not guess.
func NodeCommand(cmd *cobra.Command, run Func) *cobra.Command {
	return WithNodes(cmd, func(cmd *cobra.Command, nodes Nodes, args []string) error {
		if len(nodes) > 1 {
			return ErrWhichNode(nodes)
		}
		return run(cmd, nodes[0], args)
	})
}

// ErrWhichNode returns the usage error of a command that needs one node, and was given several.
func ErrWhichNode(nodes Nodes) error {
	return exit.Usagef("this acts on one node, and FOXMQ_ADMIN has %d; name it, as in --admin-addr %s",
		len(nodes), nodes[0].Addr)
}

// WithNodes adds the flags for an admin listener to cmd, and makes it call run with the node in
// --admin-addr, or else with the default nodes.
func WithNodes(cmd *cobra.Command, run func(*cobra.Command, Nodes, []string) error) *cobra.Command {
	readAccess := BindAccess(cmd, TokenSettings...)
	var addr string
	var timeout time.Duration
	cmdline.UnderHeading(cmd, cmdline.AdminFlags, func() {
		cmd.Flags().StringVar(&addr, "admin-addr", admin.DefaultAddr,
			"`host:port` of a node's admin listener; may also be in FOXMQ_ADMIN_ADDR, or several in FOXMQ_ADMIN")
		cmd.Flags().DurationVar(&timeout, "timeout", adminTimeout, "how long to wait for the answer")
	})

	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		access, err := readAccess()
		if err != nil {
			return err
		}

		nodes := Nodes{access.Client(addr)}
		if !cmd.Flags().Changed("admin-addr") {
			nodes = DefaultNodes(access, config.DefaultDir)
		}
		return run(cmd, nodes.Within(timeout), args)
	}
	return cmd
}

// ListCommand completes a command that gets a list from a node with the function fetch. The
// command prints the list with the function write, or unchanged with --json.
func ListCommand[T any](
	cmd *cobra.Command,
	jsonHelp string,
	fetch func(*apiclient.Client, context.Context) (apiclient.Raw[T], error),
	write func(*cobra.Command, *T) error,
) *cobra.Command {
	asJSON := cmd.Flags().Bool("json", false, jsonHelp)
	return Command(cmd, func(cmd *cobra.Command, node *apiclient.Client, _ []string) error {
		answer, err := fetch(node, cmd.Context())
		if err != nil {
			return err
		}
		if *asJSON {
			_, err := cmd.OutOrStdout().Write(answer)
			return err
		}

		list, err := answer.Decode()
		if err != nil {
			return err
		}
		return write(cmd, &list)
	})
}

// MembersCommand completes a command that sends requests to the nodes in --admin or, without
// that flag, to the default nodes.
func MembersCommand(cmd *cobra.Command, run func(*cobra.Command, Nodes, []string) error) *cobra.Command {
	addrs := cmd.Flags().StringSlice("admin", nil,
		"admin addresses of several members, as `A,B,C` (default FOXMQ_ADMIN)")
	return WithNodes(cmd, func(cmd *cobra.Command, nodes Nodes, args []string) error {
		if len(*addrs) > 0 {
			named := Nodes(container.Map(*addrs, nodes[0].Client))
			nodes = named.Within(nodes[0].Timeout)
		}
		nodes.WarnOfSharedToken(cmd.Context())
		return run(cmd, nodes, args)
	})
}
