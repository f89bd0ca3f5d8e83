package main

import (
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
)

// newTable starts a table whose cells are separated by tabs. The caller flushes it.
func newTable(w io.Writer, header string) *tabwriter.Writer {
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, header)
	return t
}

func writeIndented(w io.Writer, v any) error {
	out := json.NewEncoder(w)
	out.SetIndent("", "  ")
	return out.Encode(v)
}

func warn(w io.Writer, what string) { fmt.Fprintln(w, "foxmq: warning:", what) }

// printable returns s, quoted if it contains characters that need escaping.
func printable(s string) string {
	if escapeControls(s) != s {
		return strconv.Quote(s)
	}
	return s
}

// escapeControls escapes control characters, as in a Go string without its quotes.
func escapeControls(text string) string {
	quoted := strconv.Quote(text)
	return quoted[1 : len(quoted)-1]
}

func formatDelay(d time.Duration) string { return d.Round(10 * time.Microsecond).String() }

// withAuthors adds the flag --authors to a command that prints a table. The column is optional,
// because scripts may read the table.
func withAuthors(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().Bool("authors", false, "add a column with the member of the cluster that last changed each")
	return cmd
}

func showsAuthors(cmd *cobra.Command) bool {
	shows, _ := cmd.Flags().GetBool("authors") // withAuthors has defined it
	return shows
}

// authorCell returns the text as the last cell of a row, or nothing without --authors.
func authorCell(cmd *cobra.Command, text string) string {
	if !showsAuthors(cmd) {
		return ""
	}
	return "\t" + text
}

// formatAuthor formats the number of the member that last changed something, or "-" if unknown.
func formatAuthor(member *int) string {
	if member == nil {
		return "-"
	}
	return strconv.Itoa(*member)
}

func yesNo(is bool) string {
	if is {
		return "yes"
	}
	return "no"
}

// formatSize formats bytes in the largest unit that gives at least 10. A negative value means
// unknown, and becomes "-".
func formatSize(bytes int64) string {
	if bytes < 0 {
		return "-"
	}
	units := []string{"B", "KiB", "MiB", "GiB", "TiB"}
	for bytes >= 10<<10 && len(units) > 1 {
		bytes, units = bytes>>10, units[1:]
	}
	return fmt.Sprintf("%d %s", bytes, units[0])
}
