package statuscmd

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/internal/admin/status"
)

// writeListeners writes a line for each listener of the nodes. Earlier releases report none.
func writeListeners(w io.Writer, nodes []*status.Status) error {
	if !slices.ContainsFunc(nodes, func(s *status.Status) bool { return len(s.Listeners) > 0 }) {
		return nil
	}

	t := output.NewTable(w, "\nLISTENER\tNODE\tKIND\tCONNECTIONS\tLIMIT\tADDRESSES")
	for _, s := range nodes {
		for _, l := range s.Listeners {
			limit := "-"
			if l.MaxConnections > 0 {
				limit = strconv.Itoa(l.MaxConnections)
			}
			fmt.Fprintf(t, "%s\t%d\t%s\t%d\t%s\t%s\n", output.Printable(l.Name), s.Member, output.Printable(l.Kind),
				l.Connections, limit, output.Printable(strings.Join(l.Addresses, ",")))
		}
	}
	return t.Flush()
}
