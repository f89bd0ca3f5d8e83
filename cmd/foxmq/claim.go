package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/client/cli"
)

const claimLong = `Wait in line for a name, and run a command while holding it. A name has at most one holder in the cluster.

The command finds the name in FOXMQ_CLAIM_NAME and the token in FOXMQ_CLAIM_TOKEN. When it ends, the next in line holds the name,
and foxmq exits with the command's code. The command cannot read from a terminal.

If the claim is lost, the command and the processes that it has started get SIGTERM, and after half the keep alive SIGKILL. The exit
code is then 6. The name stays vacant for longer than that, so they have ended before the next holder begins.

    foxmq claim leader -- ./coordinate.sh
    foxmq claim backup -W 10s -- restic backup /srv`

func newClaim() *cobra.Command {
	var connection cli.Connection
	cmd := &cobra.Command{Use: "claim NAME -- COMMAND [ARGUMENT...]", Short: "Run a command while holding a lock", Long: claimLong}
	timeout := cmd.Flags().DurationP("timeout", "W", 0, "stop waiting in line after this time, with exit code 27")
	withConnection(cmd, &connection, func(ctx context.Context, cmd *cobra.Command, args []string) error {
		words := cmd.Flags().NArg() - cmd.ArgsLenAtDash()
		if cmd.ArgsLenAtDash() < 0 || words == 0 || len(args) != words+1 {
			return usagef("want a name and a command: foxmq claim NAME -- COMMAND")
		}
		if err := checkTopic(args[0]); err != nil {
			return err
		}
		link, err := link(cmd, &connection, false)
		if err != nil {
			return err
		}
		child := exec.Command(args[1], args[2:]...)
		if child.Err != nil {
			return child.Err
		}
		waiting, cancel := withTimeout(ctx, *timeout, "the claim was not granted within")
		defer cancel()
		claim, err := client.Acquire(waiting, link, args[0], connection.Properties.Of("subscribe"), func() {
			fmt.Fprintf(cmd.ErrOrStderr(), "foxmq: waiting in line for %s\n", printable(args[0]))
		})
		if err != nil && waiting.Err() != nil {
			return context.Cause(waiting)
		} else if err != nil {
			return connection.Explain(err)
		}
		defer claim.Release()
		child.Env = append(os.Environ(), "FOXMQ_CLAIM_NAME="+args[0], fmt.Sprint("FOXMQ_CLAIM_TOKEN=", claim.Token))
		return runClaimed(ctx, cmd, child, claim)
	})
	keepAlive := cmd.Flags().Lookup("keepalive")
	keepAlive.DefValue = fmt.Sprint(client.ClaimKeepAlive, "s")
	_ = keepAlive.Value.Set(keepAlive.DefValue) // the value is within the flag's bounds
	return cmd
}

// runClaimed runs a command until it ends, ctx ends or the claim is lost.
func runClaimed(ctx context.Context, cmd *cobra.Command, child *exec.Cmd, claim *client.Claim) error {
	child.Stdout, child.Stderr, child.SysProcAttr = cmd.OutOrStdout(), cmd.Root().ErrOrStderr(), childAttributes()
	if !isTerminal(cmd.InOrStdin()) { // the system stops a process that reads the terminal from outside the foreground process group
		child.Stdin = cmd.InOrStdin()
	}
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE) // the command would inherit an ignored signal, but not a handled one
	if err := child.Start(); err != nil {
		return err
	}
	ended := make(chan error, 1)
	go func() { ended <- child.Wait() }()
	select {
	case err := <-ended:
		exit, ok := errors.AsType[*exec.ExitError](err)
		if !ok {
			return err
		}
		if status := exit.Sys().(syscall.WaitStatus); status.Signaled() {
			return &exitError{err, 128 + int(status.Signal())} // as a shell does
		}
		cmd.SilenceErrors = true
		return &exitError{err, exit.ExitCode()}
	case <-ctx.Done():
	case <-claim.Context.Done():
	}
	stopGroup(child.Process, claim.Grace)
	<-ended
	return &exitError{fmt.Errorf("the claim was lost, so the command was stopped: %w", context.Cause(claim.Context)), exitLost}
}

// stopGroup asks a process and its group to end, and kills what is left after the grace period.
func stopGroup(leader *os.Process, grace time.Duration) {
	deadline := time.Now().Add(grace)
	for sig := syscall.SIGTERM; signalGroup(leader, sig) == nil && time.Now().Before(deadline); sig = 0 {
		time.Sleep(10 * time.Millisecond)
	}
	_ = signalGroup(leader, syscall.SIGKILL) // fails if all have ended
}
