// Command foxmq is an MQTT broker that runs as a cluster without a leader.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"strings"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/internal/util/buildinfo"
)

// version is set by the linker. If it is empty, the release's number is used.
var version string

const (
	exitOK        = 0 // the command succeeded, or was stopped on request
	exitFailed    = 1 // the command failed
	exitUsage     = 2 // wrong usage
	exitUnchecked = 3 // a verification could not be carried out

	exitRemoved = 4  // the node was removed from the cluster, so a supervisor need not restart it
	exitUnmet   = 5  // a condition does not hold, or nothing is retained
	exitLost    = 6  // a claim was lost
	exitTimeout = 27 // timed out; Mosquitto's clients use the same code
)

func main() {
	buildinfo.Stamped = version
	os.Exit(run(context.Background(), os.Args[1:], stdio{os.Stdin, os.Stdout, os.Stderr}))
}

// stdio holds the standard input, output and error streams of a command.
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
		printError(std.err, err)
	}
	if _, usage := errors.AsType[*usageError](err); usage || !*started {
		fmt.Fprintf(std.err, "foxmq: hint: see %s --help\n", cmd.CommandPath())
		return exitUsage
	}
	if errors.Is(err, foxmq.ErrRemoved) {
		return exitRemoved
	}
	if exit, ok := errors.AsType[*exitError](err); ok {
		return exit.code
	}
	return exitFailed
}

// newRoot builds the tree of commands. The result *started becomes true once a command's arguments
// are accepted, so any earlier error is a usage error.
func newRoot(std stdio) (root *cobra.Command, started *bool) {
	root = newGroup("foxmq", "An MQTT broker that runs as a cluster without a leader")
	addSection(root, "Run nodes", newSetup(), newRun(), newCheck(), newImport(), newDev(), newAddressBook())
	addSection(root, "Use the broker",
		newPub(), newSub(), newGet(), newClaim(), newRequest(), newReply(), newReceipt(), newBench())
	addSection(root, "Control access", newUser(), newToken(), newBan(), newDisconnect(), newQuota())
	addSection(root, "Manage messages",
		newSession(), newQueue(), newClaims(), newTimers(), newRetained(), newHistory(), newBridge(), newUnordered())
	addSection(root, "Watch the cluster", newHealth(), newStatus(), newLimits(), newTrace())
	addSection(root, "Maintain the cluster", newMembers(), newInvite(), newFollower(), newTrust(),
		newLevel(), newDrain(), newRebalance(), newFound(), newBackup(), newRestore(), newLog())
	addSection(root, "Other", newVersion())
	root.SetHelpCommandGroupID("Other")
	root.SetCompletionCommandGroupID("Other")
	root.SetHelpFunc(printHelp)

	started = new(bool)
	root.PersistentPreRun = func(*cobra.Command, []string) { *started = true }
	root.Args = cobra.ArbitraryArgs // so that an unknown command is reported by unknownCommand, not by cobra
	root.SilenceErrors = true
	root.SilenceUsage = true
	root.SetFlagErrorFunc(wrongFlag)

	root.Version = versionLine()
	root.SetVersionTemplate("{{.Version}}\n")

	root.SetIn(std.in)
	root.SetOut(std.out)
	root.SetErr(std.err)
	return root, started
}

// newCommand returns a command that takes the arguments which its usage line names, such as "set
// NAME [FILTER]". Those in brackets are optional. A command that takes a list of arguments sets its
// own Args.
func newCommand(use, short string) *cobra.Command {
	most := len(strings.Fields(use)) - 1
	return &cobra.Command{Use: use, Short: short, Args: arguments(most-strings.Count(use, " ["), most)}
}

// newGroup returns a command that only groups subcommands.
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

func newVersion() *cobra.Command {
	cmd := newCommand("version", "Print the version")
	cmd.Run = func(cmd *cobra.Command, _ []string) {
		fmt.Fprintln(cmd.OutOrStdout(), versionLine())
	}
	return cmd
}

func versionLine() string {
	return fmt.Sprintf("foxmq %s %s/%s %s", buildinfo.Version(), runtime.GOOS, runtime.GOARCH, runtime.Version())
}
