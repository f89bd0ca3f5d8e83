package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/client/cli"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// withConnection makes an MQTT client of a command that has its other flags. Work gets the arguments without the properties that
// stand among them. That it is interrupted, or that nobody reads its output any more, is no error.
func withConnection(cmd *cobra.Command, c *cli.Connection, work func(context.Context, *cobra.Command, []string) error) *cobra.Command {
	c.Bind(cmd.Flags())
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		args, err := c.Properties.Rest(args)
		if err != nil {
			return &usageError{err}
		}
		if c.Quiet {
			cmd.SilenceErrors = true
			cmd.SetErr(io.Discard)
		}
		signal.Ignore(syscall.SIGPIPE)
		ctx, stop := interruptible(cmd.Context())
		defer stop()
		err = work(ctx, cmd, args)
		if ctx.Err() != nil || errors.Is(err, syscall.EPIPE) {
			return nil
		}
		return err
	}
	return cmd
}

// link returns how to connect; see mqttcli.Connection.
func link(cmd *cobra.Command, c *cli.Connection, resume bool) (client.Link, error) {
	l, err := c.Link(resume, func(what string) { warn(cmd.ErrOrStderr(), what) })
	if err != nil {
		err = &usageError{err}
	}
	return l, err
}

func warn(w io.Writer, what string) { fmt.Fprintln(w, "foxmq: warning:", what) }

// checkTopic refuses what no message can be published to.
func checkTopic(name string) error {
	if !topic.ValidName(name) {
		return usagef("topic %q: want at least one character, and neither + nor #", name)
	}
	return nil
}

func errFilter(filter string) error {
	return usagef("topic filter %q: + must be a whole level, and # the last one", filter)
}

// within returns a context that ends after a time, unless that is 0, with an error that says so and has an exit code of its own.
func within(ctx context.Context, d time.Duration, what string) (context.Context, context.CancelFunc) {
	if d == 0 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeoutCause(ctx, d, &exitError{fmt.Errorf("%s %v", what, d), exitTimeout})
}
