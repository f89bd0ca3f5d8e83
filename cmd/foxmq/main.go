// TLS works as in released versions: SSL_CERT_FILE does not replace the authorities of macOS and Windows,
// and X25519 comes before the slower P-384.
//go:debug x509sslcertoverrideplatform=0
//go:debug tlsdemote256ecc=0

// Some appliances have certificates with a negative serial number, which Mosquitto accepts.
//go:debug x509negativeserial=1

// Command foxmq is an MQTT broker that runs as a cluster without a leader.
//
// This package only assembles the commands, and its tests type them as a user does. In internal/, the
// packages whose names end in cmd have the commands, and do not import each other. The other packages
// have what they share.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/cmdline"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/internal/util/buildinfo"
)

// version is set by the linker. If it is empty, the release's number is used.
var version string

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
	root.SetArgs(cmdline.FillBare(root, args))
	cmd, err := root.ExecuteContextC(ctx)
	if err == nil {
		return exit.OK
	}
	if cmd == root || !cmd.SilenceErrors {
		output.PrintError(std.err, err)
	}
	if exit.IsUsage(err) || !*started {
		fmt.Fprintf(std.err, "foxmq: hint: see %s --help\n", cmd.CommandPath())
		return exit.Usage
	}
	if errors.Is(err, foxmq.ErrRemoved) {
		return exit.Removed
	}
	return exit.CodeOf(err)
}

// newRoot builds the tree of commands. The result *started becomes true once a command's arguments
// are accepted, so any earlier error is a usage error.
func newRoot(std stdio) (root *cobra.Command, started *bool) {
	root = cmdline.NewGroup("foxmq", "An MQTT broker that runs as a cluster without a leader")
	addCommands(root)
	acceptOriginalLogFlag(root)
	addExamples(root)
	root.SetHelpFunc(cmdline.PrintHelp)

	started = new(bool)
	root.PersistentPreRun = func(*cobra.Command, []string) { *started = true }
	root.Args = cobra.ArbitraryArgs // so that an unknown command is reported by cmdline.UnknownCommand, not by cobra
	root.SilenceErrors = true
	root.SilenceUsage = true
	root.SetFlagErrorFunc(cmdline.WrongFlag)

	root.Version = versionLine()
	root.SetVersionTemplate("{{.Version}}\n")

	root.SetIn(std.in)
	root.SetOut(std.out)
	root.SetErr(std.err)
	return root, started
}
