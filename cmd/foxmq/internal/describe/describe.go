// Package describe formats the facts about a cluster that both foxmq status and a more specific
// command show.
package describe

import (
	"cmp"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/internal/admin/status"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/node"
)

// Level returns one line with a node's machine level, and what must happen before the
// cluster moves to the next level.
func Level(s *node.LevelStatus) string {
	text := fmt.Sprintf("machine level %d", s.Level)
	switch {
	case s.Held:
		text += ", held by --hold-level"
	case s.Next > s.Level:
		text += fmt.Sprintf(", rises to %d in %v", s.Next, s.RisesIn.Round(time.Second))
	case len(s.WaitsFor) == 1:
		text += fmt.Sprintf(", %d when %s speaks it too", s.Level+1, membership.Name(s.WaitsFor))
	case len(s.WaitsFor) > 1:
		text += fmt.Sprintf(", %d when %s speak it too", s.Level+1, membership.Name(s.WaitsFor))
	}
	if len(s.Without) > 0 {
		text += ", without " + membership.Name(s.Without)
	}
	return text
}

// Changes writes a line for each change that is not complete.
func Changes(w io.Writer, s *membership.Status) {
	if len(s.NotSwitched) > 0 {
		// A node knows only of the members that it has heard from since it started.
		fmt.Fprintf(w, "not known to have switched to list %d: %s\n", s.Number, membership.Name(s.NotSwitched))
		fmt.Fprintln(w, "a member that is down stays listed until it returns, or you remove it")
	}
	for _, p := range s.Proposals {
		state := "decided"
		if !p.Decided {
			state = fmt.Sprintf("approved by %s (%d needed)",
				membership.Name(p.Approved), event.Members(len(s.Members)).Quorum())
		}
		if len(p.Ready) > 0 {
			state += "; new and ready: " + membership.Name(p.Ready)
		}
		if len(p.CatchingUp) > 0 {
			state += "; new and not started or catching up: " + membership.Name(p.CatchingUp)
		}
		fmt.Fprintf(w, "list %d (%s) with %s: %s\n", s.Number+1, p.ID, membership.Name(p.Members), state)

		// Computed here, since older nodes do not send p.WaitsFor.
		fmt.Fprintf(w, "list %d waits for %s\n", s.Number+1, s.WaitsFor(&p))
	}
}

// Followers writes a table whose first column has the given heading.
func Followers(w io.Writer, heading string, followers []node.FollowerStatus) error {
	t := output.NewTable(w, heading+"\tSTATE\tFEEDER\tLAG\tLEVEL\tCLIENTS\tINVITATION\tSINCE\tHOST\tADDRESS")
	for _, f := range followers {
		report := "-\t-\t-"
		if f.Connected {
			report = fmt.Sprintf("%s\t%v\t%d", Feeder(f.Feeder), f.Lag.Round(time.Millisecond), f.Speaks)
		}
		fmt.Fprintf(t, "%d\t%s\t%s\t%d\t%s\t%s\t%s\t%s\n",
			f.Number, f.State, report, f.Clients, f.Invitation, f.Since.Format(time.RFC3339),
			output.Printable(cmp.Or(f.Host, "-")), output.Printable(cmp.Or(f.Address, "-")))
	}
	return t.Flush()
}

// Feeder formats the number of the member that feeds a follower, which is negative if none does.
func Feeder(member int) string {
	if member < 0 {
		return "none"
	}
	return strconv.Itoa(member)
}

// Problems writes a line for each cause, with the nodes that report it and its remedy, and beneath
// it an indented line for each consequence.
func Problems(w io.Writer, causes []status.Cause) {
	write := func(indent string, f *status.Finding) {
		fmt.Fprintf(w, "%s%s: %s\n", indent, f.Where, strings.TrimSuffix(f.Text+"; "+f.Remedy, "; "))
	}
	for _, c := range causes {
		write("", &c.Finding)
		for _, consequence := range c.Consequences {
			write("  ", &consequence)
		}
	}
}

// WithHosts returns a writer that adds hosts to the numbers of nodes. Each write must be whole lines.
func WithHosts(w io.Writer, hosts membership.Hosts) io.Writer { return hostWriter{w, hosts} }

type hostWriter struct {
	to    io.Writer
	hosts membership.Hosts
}

func (w hostWriter) Write(lines []byte) (int, error) {
	if _, err := io.WriteString(w.to, w.hosts.Annotate(string(lines))); err != nil {
		return 0, err
	}
	return len(lines), nil
}
