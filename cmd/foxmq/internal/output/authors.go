package output

import (
	"strconv"

	"github.com/spf13/cobra"
)

// WithAuthors adds the flag --authors to a command that prints a table. The column is optional,
// because scripts may read the table.
func WithAuthors(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().Bool("authors", false, "add a column with the member that last changed each")
	return cmd
}

// ShowsAuthors reports whether --authors was given.
func ShowsAuthors(cmd *cobra.Command) bool {
	shows, _ := cmd.Flags().GetBool("authors") // WithAuthors has defined it
	return shows
}

// AuthorCell returns the text as the last cell of a row, or nothing without --authors.
func AuthorCell(cmd *cobra.Command, text string) string {
	if !ShowsAuthors(cmd) {
		return ""
	}
	return "\t" + text
}

// Author formats the number of the member that last changed something, or "-" if unknown.
func Author(member *int) string {
	if member == nil {
		return "-"
	}
	return strconv.Itoa(*member)
}
