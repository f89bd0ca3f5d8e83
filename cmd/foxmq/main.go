// Command foxmq is an MQTT broker that runs as a cluster without a leader.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/internal/util/buildinfo"
)

// version is set by the linker. Without that the version is the module's.
var version string

// The exit codes.
const (
	exitOK        = 0 // done, or stopped as asked
	exitFailed    = 1 // could not do it
	exitUsage     = 2 // wrong usage
	exitUnchecked = 3 // could not check what was to be checked

	exitRemoved = 4  // the node is no member any more, so a supervisor need not start it again
	exitTimeout = 27 // nothing more came in time, as Mosquitto's clients say it
)

func main() {
	buildinfo.Stamped = version
	os.Exit(run(context.Background(), os.Args[1:], stdio{os.Stdin, os.Stdout, os.Stderr}))
}

// stdio is what a command reads and writes.
type stdio struct {
	in       io.Reader
	out, err io.Writer
}

// run runs one command line and returns its exit code.
func run(ctx context.Context, args []string, std stdio) int {
	root, started := newRoot(std)
	root.SetArgs(args)
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil {
		return exitOK
	}
	if cmd == root || !cmd.SilenceErrors {
		report(std.err, err)
	}
	if _, usage := errors.AsType[*usageError](err); usage || !*started {
		fmt.Fprintf(std.err, "foxmq: hint: see %s --help\n", cmd.CommandPath())
		return exitUsage
	}
	if _, unchecked := errors.AsType[*uncheckedError](err); unchecked {
		return exitUnchecked
	}
	if errors.Is(err, foxmq.ErrRemoved) {
		return exitRemoved
	}
	if exit, ok := errors.AsType[*exitError](err); ok {
		return exit.code
	}
	return exitFailed
}

// newRoot makes the tree of commands. Started is set when a command's arguments were found to be right and its
// work begins: an error before that is one of usage.
func newRoot(std stdio) (root *cobra.Command, started *bool) {
	started = new(bool)
	root = newGroup("foxmq", "An MQTT broker that runs as a cluster without a leader",
		newAddressBook(),
		newUser(),
		newBan(),
		newBridge(),
		newDisconnect(),
		newHistory(),
		newRetained(),
		newDrain(),
		newQueue(),
		newQuota(),
		newToken(),
		newFound(),
		newBackup(),
		newRestore(),
		newRun(),
		newCheck(),
		newDev(),
		newPub(),
		newSub(),
		newRequest(),
		newReply(),
		newReceipt(),
		newHealth(),
		newStatus(),
		newMembers(),
		newTrace(),
		newLevel(),
		newLog(),
		newBench(),
		newVersion(),
	)
	root.Args = cobra.ArbitraryArgs // so that the group says what is wrong with them, and not cobra
	root.SilenceErrors, root.SilenceUsage = true, true
	root.PersistentPreRun = func(*cobra.Command, []string) { *started = true }
	root.SetFlagErrorFunc(wrongFlag)
	root.Version = versionLine()
	root.SetVersionTemplate("{{.Version}}\n")
	root.SetIn(std.in)
	root.SetOut(std.out)
	root.SetErr(std.err)
	return root, started
}

// newGroup makes a command that only holds others.
func newGroup(use, short string, commands ...*cobra.Command) *cobra.Command {
	group := &cobra.Command{
		Use:   use,
		Short: short,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return cmd.Help()
			}
			return unknownCommand(cmd, args[0])
		},
	}
	group.AddCommand(commands...)
	return group
}
