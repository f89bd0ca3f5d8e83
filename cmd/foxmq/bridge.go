package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/internal/bridge/spec"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/util/files"
)

func newBridge() *cobra.Command {
	return newGroup("bridge", "Connect the cluster to Kafka, webhooks, other brokers and Redis",
		newBridgeApply(), newBridgeConfig(), newBridgeList(), newBridgeSkip(), newBridgeRefused(),
		newBridgeSwitch("pause", "Stop sending and receiving; messages wait"),
		newBridgeSwitch("resume", "Continue after a pause"),
	)
}

// askBridges sends a request to a path below that of the bridges, and decodes the answer unless into is nil.
func askBridges(cmd *cobra.Command, node *adminClient, method, path string, body, into any) error {
	answer, err := node.ask(cmd.Context(), method, "/v1/bridges"+path, body)
	if err != nil || into == nil {
		return err
	}
	if err := json.Unmarshal(answer, into); err != nil {
		return fmt.Errorf("read the answer: %w", err)
	}
	return nil
}

func newBridgeApply() *cobra.Command {
	var request admin.BridgeConfig
	cmd := newAdminCommand(&cobra.Command{
		Use:   "apply [FILE]",
		Short: "Give the bridges of a file to the whole cluster",
		Long: "Give the bridges of a file to the whole cluster, at one index. FILE is " + config.DefaultDir + "/" + spec.File + " by default.\n\n" +
			"A new bridge sends what is published from now on. One that keeps its name keeps its place.",
		Args: arguments(0, 1),
	}, func(cmd *cobra.Command, node *adminClient, args []string) error {
		file := append(args, filepath.Join(config.DefaultDir, spec.File))[0]
		text, err := files.ReadText(file)
		if err != nil {
			return err
		}
		plans, err := spec.Parse(file, text) // the node would not know the file's name
		if err != nil {
			return err
		}
		if len(plans) == 0 && !request.Remove {
			return fmt.Errorf("%s has no [[bridge]]; add one, or remove all bridges with --remove", file)
		}
		request.TOML = string(text)
		var applied bridge.Applied
		if err := askBridges(cmd, node, http.MethodPut, "/config", request, &applied); err != nil {
			return err
		}
		say := func(what string, names []string) {
			for _, name := range names {
				fmt.Fprintln(cmd.OutOrStdout(), what, name)
			}
		}
		say("added", applied.Added)
		say("changed", applied.Changed)
		say("unchanged", applied.Unchanged)
		say("removed", applied.Removed)
		return nil
	})
	cmd.Flags().BoolVar(&request.Remove, "remove", false, "remove the bridges that the file lacks, with what waits for them")
	return cmd
}

func newBridgeConfig() *cobra.Command {
	return newAdminCommand(&cobra.Command{
		Use:   "config",
		Short: "Print the cluster's bridges as a " + spec.File,
		Args:  arguments(0, 0),
	}, func(cmd *cobra.Command, node *adminClient, _ []string) error {
		var answer admin.BridgeConfig
		if err := askBridges(cmd, node, http.MethodGet, "/config", nil, &answer); err != nil {
			return err
		}
		_, err := io.WriteString(cmd.OutOrStdout(), answer.TOML)
		return err
	})
}

func newBridgeSwitch(verb, short string) *cobra.Command {
	return newAdminCommand(&cobra.Command{Use: verb + " NAME", Short: short, Args: arguments(1, 1)},
		func(cmd *cobra.Command, node *adminClient, args []string) error {
			return askBridges(cmd, node, http.MethodPut, "/"+pathSegment(args[0])+"/"+verb, nil, nil)
		})
}

func newBridgeSkip() *cobra.Command {
	var to uint64
	var all, refused bool
	cmd := newAdminCommand(&cobra.Command{
		Use:   "skip NAME",
		Short: "Give up the oldest message that waits, or more",
		Args:  arguments(1, 1),
	}, func(cmd *cobra.Command, node *adminClient, args []string) error {
		path, query := "/"+pathSegment(args[0]), fmt.Sprint("all=", all)
		switch indexed := cmd.Flags().Changed("to"); {
		case indexed && all || refused && (indexed || all):
			return usagef("give only one of --to, --all and --refused")
		case refused:
			return askBridges(cmd, node, http.MethodDelete, path+"/refused", nil, nil)
		case indexed:
			query = fmt.Sprint("to=", to)
		}
		var loss bridge.Loss
		if err := askBridges(cmd, node, http.MethodPost, path+"/skip?"+query, nil, &loss); err != nil {
			return err
		}
		fmt.Fprintf(cmd.OutOrStdout(), "skipped the indexes %d to %d\n", loss.First, loss.Last)
		return nil
	})
	cmd.Flags().Uint64Var(&to, "to", 0, "skip everything before this `index`")
	cmd.Flags().BoolVar(&all, "all", false, "skip everything that waits")
	cmd.Flags().BoolVar(&refused, "refused", false, "remove the messages that were refused and set aside")
	return cmd
}
