package main

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/foxmq/foxmq/internal/admin/status"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/node/recovery"
)

// writeTable writes a line for each node that answered, and if verbose, one for each of its peers.
func writeTable(w io.Writer, answers []answer, verbose bool) error {
	indexes := map[int]uint64{} // of those who answered, by member
	var first uint64
	for _, a := range answers {
		if a.err == nil {
			indexes[a.status.Member] = a.status.Node.Index
			first = max(first, a.status.Node.Index)
		}
	}
	if len(indexes) == 0 {
		return nil
	}
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "NODE\tVERSION\tSTATE\tROUND\tINDEX\tHASH\tLAG\tQUORUM\tPEERS\tLOG\tDATA\tFREE\tHEAP\tRSS\tLEVEL")
	for _, a := range answers {
		if a.err == nil {
			writeNode(t, &a.status, first-a.status.Node.Index)
		}
	}
	if err := t.Flush(); err != nil {
		return err
	}
	if err := writeMembers(w, answers); err != nil {
		return err
	}
	writeAlone(w, answers)
	writeLists(w, answers)
	writeLevels(w, answers)
	writeProblems(w, answers)
	if verbose && slices.ContainsFunc(answers, func(a answer) bool { return len(a.status.Peers) > 0 }) {
		fmt.Fprintln(t, "\nNODE\tPEER\tADDR\tCONNECTED\tLAG\tUNANSWERED\tDELAY\tROUND TRIP")
		for _, a := range answers {
			writePeers(t, &a.status, first, indexes)
		}
	}
	return t.Flush()
}

// levelText writes a machine level. A program that knows of none is at the first.
func levelText(is uint64) string { return strconv.FormatUint(max(is, 1), 10) }

// writeAlone writes a line for each node that has no address book.
func writeAlone(w io.Writer, answers []answer) {
	for _, a := range answers {
		if a.err == nil && a.status.Alone {
			fmt.Fprintf(w, "node %d is %s\n", a.status.Member, status.AloneNote)
		}
	}
}

// writeLevels writes a line for each node that speaks a higher machine level than it is at: what keeps it there.
func writeLevels(w io.Writer, answers []answer) {
	for _, a := range answers {
		if s := &a.status.Node.Level; a.err == nil && s.Speaks > s.Level {
			fmt.Fprintf(w, "node %d: %s\n", a.status.Member, describeLevel(s))
		}
	}
}

// writeProblems writes a line for each problem, the most severe first.
func writeProblems(w io.Writer, answers []answer) {
	var nodes []*status.Status
	for i := range answers {
		if answers[i].err == nil {
			nodes = append(nodes, &answers[i].status)
		}
	}
	for _, p := range status.Merge(nodes) {
		fmt.Fprintf(w, "%s: %s\n", p.Reporters(), strings.TrimSuffix(p.Text+"; "+p.Remedy, "; "))
	}
}

func writeNode(w io.Writer, s *status.Status, lag uint64) {
	state, _, _ := strings.Cut(s.Reason, recovery.HowToFound)
	switch {
	case s.Ready:
		state = "ready"
	case strings.HasPrefix(state, recovery.AllLost):
		state = "no data"
	}
	n := &s.Node
	fmt.Fprintf(w, "%d\t%s\t%s\t%d\t%d\t%.8s\t%d\t%s\t%d/%d", s.Member, s.Version, state,
		n.Round, n.Index, n.Stream.Hash, lag, yes(n.Quorum), n.Connected, n.Members-1)
	log, data, free := int64(-1), int64(-1), int64(-1)
	if s.Store != nil {
		log, data, free = s.Store.Log.Bytes, s.Store.StateBytes, s.Store.DiskFree
	}
	for _, bytes := range []int64{log, data, free, s.Memory.Heap, s.Memory.Resident} {
		fmt.Fprintf(w, "\t%s", size(bytes))
	}
	fmt.Fprintf(w, "\t%s\n", levelText(n.Level.Level))
}

// writePeers writes how a node sees its peers. By how many transactions a peer is behind is known of those that were asked
// too; how many events of the node it has not answered yet, the node knows.
func writePeers(w io.Writer, s *status.Status, first uint64, indexes map[int]uint64) {
	for _, p := range s.Peers {
		lag, rtt, unanswered, delay := "-", "-", "-", "-"
		if index, ok := indexes[p.Member]; ok {
			lag = strconv.FormatUint(first-index, 10)
		}
		if p.RTT > 0 {
			rtt = short(p.RTT)
		}
		connected := yes(p.Connected)
		if s.SeenAs(p.Member).Unresponsive {
			connected = "unresponsive"
		}
		if i := slices.IndexFunc(s.Node.Peers, func(n node.PeerStatus) bool { return n.Member == p.Member }); i >= 0 {
			unanswered, delay = strconv.FormatUint(s.Node.Peers[i].Lag, 10), short(s.Node.Peers[i].Delay)
		}
		fmt.Fprintf(w, "%d\t%d\t%s\t%s\t%s\t%s\t%s\t%s\n",
			s.Member, p.Member, p.Addr, connected, lag, unanswered, delay, rtt)
	}
}

func short(d time.Duration) string { return d.Round(10 * time.Microsecond).String() }

func yes(is bool) string {
	if is {
		return "yes"
	}
	return "no"
}

// size writes bytes in the greatest unit of which there are ten or more, and - for what is not known.
func size(bytes int64) string {
	if bytes < 0 {
		return "-"
	}
	units := []string{"B", "KiB", "MiB", "GiB", "TiB"}
	for bytes >= 10<<10 && len(units) > 1 {
		bytes, units = bytes>>10, units[1:]
	}
	return fmt.Sprintf("%d %s", bytes, units[0])
}
