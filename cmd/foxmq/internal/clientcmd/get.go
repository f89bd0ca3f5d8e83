package clientcmd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/client/cli"
	"github.com/foxmq/foxmq/internal/config"
)

const getLong = `Print the retained message of a topic, or those that match a filter, and end.

The answer includes every message that was acknowledged before, on any node. foxmq pub --if takes
the version that --order prints. If nothing is retained, the exit code is 5.`

// NewGet returns the command foxmq get.
func NewGet() *cobra.Command {
	connection := cli.Connection{MustFinish: true}
	var printer cli.Printer

	// The default timeout is longer than client.ConnectTimeout, so that a frozen server leaves time
	// for the next.
	var settings struct {
		Timeout time.Duration `flag:"timeout" short:"W" default:"60s" from:"0" to:"3650d" help:"give up after this time, with exit code 27"`
	}
	cmd := &cobra.Command{Use: "get TOPIC", Short: "Print what is retained on a topic", Long: getLong}
	config.Bind(cmd.Flags(), &settings)
	printer.Bind(cmd.Flags())
	cmd.Flags().BoolVar(&printer.Order, "order", false, "print each message's version and time")
	cmd.Flags().BoolVar(&printer.Sender, "sender", false, senderHelp)
	return withConnection(cmd, &connection, func(ctx context.Context, cmd *cobra.Command, args []string) error {
		config, err := cleanDialConfig(cmd, &connection)
		if err != nil {
			return err
		}
		if connection.Topic != "" {
			args = append(args, connection.Topic)
		}
		if len(args) != 1 {
			return exit.Usagef("want one topic: foxmq get TOPIC")
		}
		toTerminal := output.IsTerminal(cmd.OutOrStdout())
		if err := errors.Join(client.CheckReadable(args[0]), printer.Ready(toTerminal)); err != nil {
			return exit.AsUsage(err)
		}
		ctx, cancel := withTimeout(ctx, settings.Timeout, "no answer within")
		defer cancel()
		reader := client.Reader{DialConfig: func() client.DialConfig { return config }}
		defer reader.Close()
		found, err := reader.Read(ctx, args[0], 0)
		switch {
		case err != nil && ctx.Err() != nil:
			return context.Cause(ctx)
		case err != nil:
			return connection.Explain(err)
		case len(found) == 0:
			return exit.WithCode(fmt.Errorf("nothing is retained on %q", args[0]), exit.Unmet)
		}
		var text []byte
		for _, m := range found {
			text = printer.Append(text, cli.NewMessage(m, true))
		}
		_, err = cmd.OutOrStdout().Write(text)
		return err
	})
}
