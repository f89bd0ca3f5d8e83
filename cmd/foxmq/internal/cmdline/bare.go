package cmdline

import (
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

const bareAnnotation = "bare"

// AllowBare gives a flag the value that it has if no value follows it. Unlike with pflag's NoOptDefVal,
// a value may still be the next argument.
func AllowBare(cmd *cobra.Command, flag, value string) {
	cmd.Flags().Lookup(flag).Annotations = map[string][]string{bareAnnotation: {value}}
}

// FillBare returns the arguments with the values that AllowBare has named.
func FillBare(root *cobra.Command, args []string) []string {
	cmd, _, err := root.Find(args)
	if err != nil {
		return args // running it reports that
	}

	args = slices.Clone(args)
	for i, arg := range args {
		if arg == "--" {
			break
		}

		name, isFlag := strings.CutPrefix(arg, "--")
		flag := cmd.Flags().Lookup(name)
		isBare := i+1 == len(args) || strings.HasPrefix(args[i+1], "-")
		if isFlag && isBare && flag != nil && flag.Annotations[bareAnnotation] != nil {
			args[i] += "=" + flag.Annotations[bareAnnotation][0]
		}
	}
	return args
}
