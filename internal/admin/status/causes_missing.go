package status

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/cluster/follower"
)

// gap is a set of members that the same nodes do not reach.
type gap struct {
	report    inspect.Problem // about the first of them, with the nodes of all reports
	missing   []int
	reporters []int // the members among the nodes that report it
	cut       bool  // the missing members run, and miss the reporters in turn
}

// findGaps sums up the reports of missing members. It returns all other problems unchanged.
func findGaps(problems []inspect.Problem) (gaps []gap, others []inspect.Problem) {
	reports := map[int]inspect.Problem{}
	for _, p := range problems {
		member, ok := nodeOf(p.Subject)
		if p.Kind != kindMissing || !ok {
			others = append(others, p)
			continue
		}

		if known, seen := reports[member]; seen {
			nodes := union(known.Nodes, p.Nodes)
			if known.Cluster { // a member's words go before a follower's
				p = known
			}
			p.Nodes = nodes
		}
		reports[member] = p
	}

	for _, member := range slices.Sorted(maps.Keys(reports)) {
		p := reports[member]
		reporters := slices.DeleteFunc(slices.Clone(p.Nodes), follower.Is)
		i := slices.IndexFunc(gaps, func(g gap) bool {
			return slices.Equal(g.reporters, reporters) && (len(reporters) > 0 || slices.Equal(g.report.Nodes, p.Nodes))
		})
		if i < 0 {
			gaps = append(gaps, gap{report: p, missing: []int{member}, reporters: reporters})
			continue
		}
		gaps[i].missing = append(gaps[i].missing, member)
		gaps[i].report.Nodes = union(gaps[i].report.Nodes, p.Nodes)
	}
	return joinSides(gaps), others
}

// joinSides makes one gap of the views from both sides of a cut. It keeps that of the larger side.
func joinSides(gaps []gap) (joined []gap) {
	slices.SortStableFunc(gaps, func(a, b gap) int { return cmp.Compare(len(b.reporters), len(a.reporters)) })
	for _, g := range gaps {
		i := slices.IndexFunc(joined, func(other gap) bool {
			return slices.Equal(g.missing, other.reporters) && slices.Equal(g.reporters, other.missing)
		})
		if i < 0 {
			joined = append(joined, g)
			continue
		}
		joined[i].cut = true
		joined[i].report.Nodes = union(joined[i].report.Nodes, g.report.Nodes)
	}
	return joined
}

// problem returns the gap as one problem. It takes no words from a report, since those of a faulty
// node would replace those of all reporters.
func (g *gap) problem() inspect.Problem {
	p := g.report
	who := inspect.Numbered("member", g.missing)
	verb, remedy := "is", kinds[kindIndex(kindMissing)].remedy
	if len(g.missing) > 1 {
		verb, remedy = "are", "start them, or let UDP pass to their addresses"
	}
	p.Subject, p.Text, p.Remedy = who, who+" "+verb+" not connected", remedy

	if g.cut {
		others := inspect.Numbered("member", g.reporters)
		p.Text = fmt.Sprintf("%s %s running, but not connected to %s", who, verb, others)
		p.Remedy = "let UDP pass between their addresses"
	}
	return p
}
