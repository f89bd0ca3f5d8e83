package main

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/foxmq/foxmq/internal/gossip"
	"github.com/foxmq/foxmq/internal/node"
)

// seenMember is how a node that was asked sees one that was not.
type seenMember struct {
	gossip.PeerStatus
	node node.PeerStatus
}

// unasked returns the members that were not asked, by number. It prefers the report of a node that is connected to the member,
// or else of the one that was connected last.
func unasked(answers []answer) map[int]seenMember {
	all := map[int]seenMember{}
	for _, a := range answers {
		for _, p := range a.status.Peers {
			known, ok := all[p.Member]
			if !ok || p.Connected && !known.Connected || p.Connected == known.Connected && p.For < known.For {
				all[p.Member] = seenMember{p, a.status.SeenAs(p.Member)}
			}
		}
	}
	for _, a := range answers {
		for _, p := range a.status.Node.Peers {
			if m, ok := all[p.Member]; ok && p.Unresponsive { // it is enough that one node finds it so
				m.node.Unresponsive = true
				all[p.Member] = m
			}
		}
		if a.err == nil {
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
	t := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(t, "\nOTHERS\tADDR\tSTATE\tFOR\tROUND TRIP\tCLOCK\tLEVEL")
	for _, member := range slices.Sorted(maps.Keys(members)) {
		m := members[member]
		state, lasts, rtt, clock, level := "missing", "-", "-", "-", "-"
		switch {
		case m.Connected && m.node.Unresponsive:
			state = "unresponsive"
		case m.Connected:
			state = "connected"
		}
		if m.For > 0 { // else the program does not say
			lasts = m.For.Round(time.Second).String()
		}
		if m.RTT > 0 {
			rtt = short(m.RTT)
		}
		if ahead := m.node.ClockAhead; ahead != nil {
			clock = fmt.Sprintf("%+.3fs", ahead.Seconds())
		}
		if m.node.Speaks > 0 {
			level = levelText(m.node.Speaks)
		}
		fmt.Fprintf(t, "%d\t%s\t%s\t%s\t%s\t%s\t%s\n", member, m.Addr, state, lasts, rtt, clock, level)
	}
	return t.Flush()
}
