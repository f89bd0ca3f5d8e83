package main

import "github.com/spf13/cobra"

// acceptOriginalLogFlag lets scripts for the original FoxMQ 0.3 give --log to the commands that
// have it there. They write no log here, so the help does not list the flag.
func acceptOriginalLogFlag(root *cobra.Command) {
	for _, path := range [][]string{
		{"user", "add"}, {"user", "generate"}, {"address-book", "from-list"}, {"address-book", "from-range"},
	} {
		cmd, _, _ := root.Find(path) // these commands exist
		cmd.Flags().StringP("log", "l", "", "")
		cmd.Flags().Lookup("log").Hidden = true
	}
}
