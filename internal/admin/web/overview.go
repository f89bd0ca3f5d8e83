package web

import (
	"fmt"
	"math"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/admin/status"
	"github.com/foxmq/foxmq/internal/cluster/follower"
)

func overview(v *visit) (any, error) {
	var (
		c     *cluster
		past  inspect.History
		wrong inspect.Problems
		all   errgroup.Group // in parallel, since each request may wait for a node that hangs
	)
	all.Go(func() (err error) { c, err = askCluster(v); return err })
	all.Go(func() (err error) { past, err = v.get[inspect.History]("/v1/history"); return err })
	all.Go(func() (err error) { wrong, err = v.get[inspect.Problems]("/v1/problems"); return err })
	if err := all.Wait(); err != nil {
		return nil, err
	}

	in := series{name: "In"}
	out := series{name: "Out", colour: 1}
	dropped := series{name: "Dropped", colour: 4}
	clients := series{colour: 2}
	median := series{name: "Median", colour: 3}
	tail := series{name: "99th percentile", colour: 4}
	for _, p := range past.Data {
		if p.OrderP99 == 0 { // nothing was ordered
			p.OrderP50, p.OrderP99 = math.NaN(), math.NaN()
		}
		in.add(p.Received)
		out.add(p.Sent)
		dropped.add(p.Dropped)
		clients.add(float64(p.Connections))
		median.add(p.OrderP50)
		tail.add(p.OrderP99)
	}
	rates := []series{in, out}
	if dropped.most > 0 {
		rates = append(rates, dropped)
	}
	problems, notes := splitProblems(status.Causes(wrong.Data, len(c.Members), c.Hosts()))
	return map[string]any{
		"Cluster": c, "Verdict": c.verdict(wrong.Data), "Problems": problems, "Notes": notes,
		"Tiles": []chart{
			newChart("Clients", count, clients),
			newChart("Messages in / s", compact, in),
			newChart("Messages out / s", compact, out),
			newChart("Time to order", millis, median),
		},
		"Charts": []chart{
			newChart("Messages a second", compact, rates...),
			newChart("Time to order, slowest node", millis, median, tail),
		},
	}, nil
}

// splitProblems separates the problems that need attention from those of severity Info, which
// come last.
func splitProblems(all []status.Cause) (problems, notes []status.Cause) {
	if i := slices.IndexFunc(all, func(c status.Cause) bool { return c.Severity == inspect.Info }); i >= 0 {
		return all[:i], all[i:]
	}
	return all, nil
}

// ownCauses arranges the problems of one node.
func ownCauses(problems []inspect.Problem) []status.Cause { return status.Causes(problems, 0, nil) }

// tone returns the CSS class that colours a severity.
func tone(s inspect.Severity) string {
	return map[inspect.Severity]string{inspect.Critical: "bad", inspect.Warning: "warn"}[s]
}

// verdict is the headline of the overview.
type verdict struct{ Tone, Title, Detail string }

// verdict sums up the problems, which must be sorted with the most severe first.
func (c *cluster) verdict(problems []inspect.Problem) verdict {
	const found = "The list below says what is wrong, and what to do."
	switch {
	case slices.ContainsFunc(problems,
		func(p inspect.Problem) bool { return p.Kind == "no_quorum" && slices.Contains(p.Nodes, c.Self.Node) }):
		return verdict{"bad", "No quorum", "This node reaches too few members, so its clients’ publishes wait."}
	case c.Ready == 0 && follower.Is(c.Self.Node):
		return verdict{"bad", "This follower is not ready", found}
	case c.Ready == 0:
		return verdict{"bad", "No node is ready", found}
	case len(problems) > 0 && problems[0].Severity != inspect.Info:
		return verdict{tone(problems[0].Severity), "Needs attention", found}
	case follower.Is(c.Self.Node):
		return verdict{"good", "All is well", "This follower is ready, and keeps up with the members."}
	case len(c.Nodes) == 1 && c.Followers.Admitted > 0:
		return verdict{"good", "All is well", "This is the only member: ordering stops if it fails."}
	case len(c.Nodes) == 1:
		return verdict{"good", "All is well", "This node runs alone: no other takes over if it fails."}
	case c.Followers.Admitted > 0:
		const format = "All members are ready. Followers alive: %d of %d."
		return verdict{"good", "All is well", fmt.Sprintf(format, c.Followers.Alive, c.Followers.Admitted)}
	case len(c.Nodes) == c.Quorum:
		return verdict{"good", "All is well", "All nodes are ready, but ordering stops if any one of them fails."}
	}
	return verdict{
		"good",
		"All is well",
		fmt.Sprintf("All nodes are ready. Ordering survives the loss of %s.", plural(len(c.Nodes)-c.Quorum, "node")),
	}
}
