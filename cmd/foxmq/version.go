package main

import (
	"fmt"
	"runtime"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/internal/util/buildinfo"
)

func newVersion() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  arguments(0, 0),
		Run: func(cmd *cobra.Command, _ []string) {
			fmt.Fprintln(cmd.OutOrStdout(), versionLine())
		},
	}
}

// versionLine is what the command and the flag print.
func versionLine() string {
	return fmt.Sprintf("foxmq %s %s/%s %s", buildinfo.Version(), runtime.GOOS, runtime.GOARCH, runtime.Version())
}
