package statuscmd

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/describe"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/admin/status"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/gossip"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/node/recovery"
	"github.com/foxmq/foxmq/internal/node/trustvote"
)

// writeTable writes a line for each node that answered, and if verbose, one for each of its peers.
// The problems are those of the whole cluster, or nil.
func writeTable(w io.Writer, answers []answer, problems []inspect.Problem, hosts membership.Hosts, verbose bool) error {
	var nodes []*status.Status  // of the nodes that answered
	indexes := map[int]uint64{} // their stream indexes, by member number
	var highest uint64
	members := 0
	for _, a := range answers {
		if a.Error == "" {
			nodes = append(nodes, &a.status)
			indexes[a.status.Member] = a.status.Node.Index
			highest = max(highest, a.status.Node.Index)
			members = max(members, a.status.Node.Members)
		}
	}
	if len(nodes) == 0 {
		return nil
	}

	// Sizes contain spaces, so scripts count from the end: LEVEL stays last.
	t := output.NewTable(w,
		"NODE\tVERSION\tSTATE\tROUND\tINDEX\tHASH\tLAG\tQUORUM\tPEERS\tLOG\tDATA\tFREE\tHEAP\tRSS\tLEVEL")
	for _, s := range nodes {
		writeNode(t, s, highest-s.Node.Index)
	}
	if err := t.Flush(); err != nil {
		return err
	}
	if err := writeMembers(w, answers); err != nil {
		return err
	}
	if err := writeFollowersOf(w, nodes, verbose); err != nil {
		return err
	}
	if err := writeListeners(w, nodes); err != nil {
		return err
	}
	named := describe.WithHosts(w, hosts)
	for _, s := range nodes {
		writeLoad(named, s)
		writeUnorderedStatus(w, s)
		writeFetching(named, s)
		if s.Store != nil {
			writeAside(w, s.Member, s.Store.Aside)
		}
		if s.IsFollower() {
			fmt.Fprintf(named, "node %d is a follower; its feeder: %s\n",
				s.Member, describe.Feeder(s.Node.Following.Feeder))
		}
		if s.Alone {
			fmt.Fprintf(w, "node %d is %s\n", s.Member, status.AloneNote)
		}
	}
	writeLists(named, answers)
	for _, s := range nodes {
		if l := &s.Node.Level; l.Speaks > l.Level { // the node supports a higher level, so say why the cluster waits
			fmt.Fprintf(named, "node %d: %s\n", s.Member, describe.Level(l))
		}
	}

	problems = status.Complete(nodes, problems)
	describe.Problems(w, status.Causes(problems, members, hosts))
	for _, line := range status.EarlierLosses(nodes, problems) {
		fmt.Fprintln(w, line)
	}

	if verbose && slices.ContainsFunc(answers, func(a answer) bool { return len(a.status.Peers) > 0 }) {
		fmt.Fprintln(t, "\nNODE\tPEER\tADDR\tCONNECTED\tLAG\tUNANSWERED\tDELAY\tROUND TRIP")
		for _, a := range answers {
			writePeers(t, &a.status, highest, indexes)
		}
		writeTraffic(t, nodes)
	}
	return t.Flush()
}

// writeFetching says what a node still fetches of the history, unless one of its problems does.
func writeFetching(w io.Writer, s *status.Status) {
	reported := slices.ContainsFunc(s.Problems, func(p inspect.Problem) bool { return p.Kind == status.KindFetching })
	if text := s.StillFetches(); text != "" && !reported {
		fmt.Fprintf(w, "node %d %s\n", s.Member, text)
	}
}

// fewFollowers is how many followers are listed without --verbose.
const fewFollowers = 20

// writeFollowersOf writes the followers as the most advanced member that has any sees them.
func writeFollowersOf(w io.Writer, nodes []*status.Status, verbose bool) error {
	var best *status.Status
	for _, s := range nodes {
		if len(s.Followers) > 0 && (best == nil || s.Node.Index > best.Node.Index) {
			best = s
		}
	}
	if best == nil {
		return nil
	}
	if verbose || len(best.Followers) <= fewFollowers {
		return describe.Followers(w, "\nFOLLOWER", best.Followers)
	}

	counts := &best.Node.Machine
	_, err := fmt.Fprintf(w, "followers: %d of %d alive; their clients: %d; see foxmq follower list\n",
		counts.FollowersStarted, counts.Followers, counts.FollowerConnections)
	return err
}

func writeNode(w io.Writer, s *status.Status, lag uint64) {
	state, _, _ := strings.Cut(s.Reason, recovery.HowToFound)
	switch {
	case s.Ready:
		state = "ready"
	case strings.HasPrefix(state, recovery.AllLost):
		state = "no data"
	case strings.HasPrefix(state, trustvote.Unnamed):
		state = "unnamed"
	}

	n := &s.Node
	peers := n.Members - 1
	if s.IsFollower() {
		peers = n.Members
	}
	fmt.Fprintf(w, "%d\t%s\t%s\t%d\t%d\t%.8s\t%d\t%s\t%d/%d",
		s.Member, output.Printable(s.Version), output.Printable(state),
		n.Round, n.Index, output.Printable(n.Stream.Hash), lag, output.YesNo(n.Quorum), n.Connected, peers)
	log := int64(-1)
	data := int64(-1)
	free := int64(-1)
	if s.Store != nil {
		log = s.Store.Log.Bytes
		data = s.Store.StateBytes
		free = s.Store.DiskFree
	}
	for _, bytes := range []int64{log, data, free, s.Memory.Heap, s.Memory.Resident} {
		fmt.Fprintf(w, "\t%s", output.Size(bytes))
	}
	fmt.Fprintf(w, "\t%d\n", max(n.Level.Level, 1)) // release 0.1.0 reports no level, and is at level 1
}

// writePeers prints a node's view of its peers. The lag of a peer is known only if that peer was
// queried too.
func writePeers(w io.Writer, s *status.Status, highest uint64, indexes map[int]uint64) {
	for _, p := range s.Peers {
		lag := "-"
		rtt := "-"
		unanswered := "-"
		delay := "-"
		if index, ok := indexes[p.Member]; ok {
			lag = strconv.FormatUint(highest-index, 10)
		}
		if p.RTT > 0 {
			rtt = formatDelay(p.RTT)
		}
		connected := output.YesNo(p.Connected)
		if s.PeerView(p.Member).Unresponsive {
			connected = "unresponsive"
		}
		if i := slices.IndexFunc(s.Node.Peers, func(n node.PeerStatus) bool { return n.Member == p.Member }); i >= 0 {
			unanswered, delay = strconv.FormatUint(s.Node.Peers[i].Lag, 10), formatDelay(s.Node.Peers[i].Delay)
		}
		fmt.Fprintf(w, "%d\t%d\t%s\t%s\t%s\t%s\t%s\t%s\n",
			s.Member, p.Member, p.Addr, connected, lag, unanswered, delay, rtt)
	}
}

// seenMember is a queried node's report about a member that was not queried.
type seenMember struct {
	gossip.PeerStatus
	node node.PeerStatus
}

// unasked returns the reports about the members that were not queried, by member number. Of several
// reports about a member, it prefers one from a node that is connected to the member, and then the
// one whose connection state changed most recently.
func unasked(answers []answer) map[int]seenMember {
	all := map[int]seenMember{}
	for _, a := range answers {
		for _, p := range a.status.Peers {
			known, ok := all[p.Member]
			if !ok || p.Connected && !known.Connected || p.Connected == known.Connected && p.For < known.For {
				all[p.Member] = seenMember{p, a.status.PeerView(p.Member)}
			}
		}
	}
	for _, a := range answers {
		for _, p := range a.status.Node.Peers {
			if m, ok := all[p.Member]; ok && p.Unresponsive { // one node's report is enough
				m.node.Unresponsive = true
				all[p.Member] = m
			}
		}
		if a.Error == "" {
			delete(all, a.status.Member)
		}
	}
	return all
}

// writeMembers writes a line for each member that was not asked.
func writeMembers(w io.Writer, answers []answer) error {
	members := unasked(answers)
	if len(members) == 0 {
		return nil
	}
	t := output.NewTable(w, "\nOTHERS\tADDR\tSTATE\tFOR\tROUND TRIP\tCLOCK\tLEVEL")
	for _, member := range slices.Sorted(maps.Keys(members)) {
		m := members[member]
		state := "missing"
		lasts := "-"
		rtt := "-"
		clock := "-"
		level := "-"
		switch {
		case m.Connected && m.node.Unresponsive:
			state = "unresponsive"
		case m.Connected:
			state = "connected"
		}
		if m.For > 0 { // older releases do not report how long the state has lasted
			lasts = m.For.Round(time.Second).String()
		}
		if m.RTT > 0 {
			rtt = formatDelay(m.RTT)
		}
		if ahead := m.node.ClockAhead; ahead != nil {
			clock = fmt.Sprintf("%+.3fs", ahead.Seconds())
		}
		if m.node.Speaks > 0 {
			level = strconv.FormatUint(m.node.Speaks, 10)
		}
		fmt.Fprintf(t, "%d\t%s\t%s\t%s\t%s\t%s\t%s\n", member, m.Addr, state, lasts, rtt, clock, level)
	}
	return t.Flush()
}

func formatDelay(d time.Duration) string { return d.Round(10 * time.Microsecond).String() }

// writeLists prints the member list and the pending changes that the most up-to-date node reports.
// It omits the list if the members have never changed.
func writeLists(w io.Writer, answers []answer) {
	s := slices.MaxFunc(answers,
		func(a, b answer) int { return cmp.Compare(a.status.Node.Index, b.status.Node.Index) }).status.Node.List
	if s.Number > 1 {
		fmt.Fprintf(w, "list %d: %s\n", s.Number, membership.Name(s.Members))
	}
	describe.Changes(w, &s)
}
