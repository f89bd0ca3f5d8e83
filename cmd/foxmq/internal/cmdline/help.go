package cmdline

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/internal/config"
)

// The help is as wide as the terminal, within these bounds.
const (
	minHelpWidth     = 40
	maxHelpWidth     = 140
	defaultHelpWidth = 100 // for a pipe or a file
)

// manyFlags is the number of flags from which a command lists settings under the headings of their groups.
const manyFlags = 20

// The headings of flags that many commands share. The help lists them after a command's own flags.
const (
	AdminFlags      = "Admin flags"
	ConnectionFlags = "Connection flags"
)

// headingKey is the annotation with which UnderHeading marks a flag.
const headingKey = "heading"

// UnderHeading calls bind, and has the help list the flags that it adds to cmd under a heading.
func UnderHeading(cmd *cobra.Command, heading string, bind func()) {
	existed := map[string]bool{}
	cmd.Flags().VisitAll(func(f *pflag.Flag) { existed[f.Name] = true })

	bind()
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !existed[f.Name] {
			_ = cmd.Flags().SetAnnotation(f.Name, headingKey, []string{heading}) // the flag exists
		}
	})
}

// Heading returns the heading that UnderHeading has given to a flag, or "".
func Heading(f *pflag.Flag) string { return strings.Join(f.Annotations[headingKey], "") }

// AddSection adds commands that the help lists under a heading.
func AddSection(root *cobra.Command, heading string, commands ...*cobra.Command) {
	root.AddGroup(&cobra.Group{ID: heading, Title: heading + ":"})
	for _, cmd := range commands {
		cmd.GroupID = heading
	}
	root.AddCommand(commands...)
}

// PrintHelp prints cobra's help of a command, with the flags in groups and all lines wrapped.
func PrintHelp(cmd *cobra.Command, _ []string) {
	out := cmd.OutOrStdout()
	width := helpWidth(out)

	description := cmp.Or(cmd.Long, cmd.Short)
	fmt.Fprintln(out, wrapProse(description, width))

	flags := cmd.LocalFlags()
	usage := strings.Replace(cmd.UsageString(), flagSection("Flags", flags), flagSections(flags), 1)
	fmt.Fprint(out, wrapRows(usage, width))
}

// helpWidth returns the number of columns for help that is written to w. The variable COLUMNS
// overrides the terminal's width, as POSIX has it.
func helpWidth(w io.Writer) int {
	width, err := strconv.Atoi(os.Getenv("COLUMNS"))
	if err != nil || width <= 0 {
		width = cmp.Or(output.TerminalWidth(w), defaultHelpWidth)
	}
	return min(max(width, minHelpWidth), maxHelpWidth)
}

// flagSections lists flags under their headings. These are in the order of their first flags, except
// that the shared ones come last.
func flagSections(flags *pflag.FlagSet) string {
	var all []*pflag.Flag
	flags.VisitAll(func(f *pflag.Flag) { all = append(all, f) })

	var headings []string
	groups := map[string]*pflag.FlagSet{}
	for _, f := range all {
		heading := cmp.Or(Heading(f), "Flags")
		if len(all) >= manyFlags {
			heading = cmp.Or(Heading(f), config.Group(f), "Flags")
		}
		if groups[heading] == nil {
			headings = append(headings, heading)
			groups[heading] = pflag.NewFlagSet(heading, pflag.ContinueOnError)
			groups[heading].SortFlags = false
		}
		groups[heading].AddFlag(withoutBoolSyntax(f))
	}

	shared := []string{AdminFlags, ConnectionFlags}
	slices.SortStableFunc(headings, func(a, b string) int { return slices.Index(shared, a) - slices.Index(shared, b) })

	var sections []string
	for _, heading := range headings {
		if groups[heading].HasAvailableFlags() {
			sections = append(sections, flagSection(heading, groups[heading]))
		}
	}
	return strings.Join(sections, "\n")
}

// withoutBoolSyntax returns a flag after whose name pflag does not print "[=true|false]". It would do so only
// for some of our switches, and leave less room for the descriptions.
func withoutBoolSyntax(f *pflag.Flag) *pflag.Flag {
	if f.Value.Type() != "bool" {
		return f
	}

	plain := *f
	plain.Value = struct{ pflag.Value }{f.Value}
	return &plain
}

func flagSection(heading string, flags *pflag.FlagSet) string {
	return heading + ":\n" + flags.FlagUsages()
}
