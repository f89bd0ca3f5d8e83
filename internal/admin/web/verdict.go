package web

import (
	"fmt"
	"slices"

	"github.com/foxmq/foxmq/internal/admin/inspect"
)

// splitProblems separates what needs attention from what is only worth knowing, which the API lists last.
func splitProblems(all []inspect.Problem) (problems, notes []inspect.Problem) {
	if i := slices.IndexFunc(all, func(p inspect.Problem) bool { return p.Severity == inspect.Info }); i >= 0 {
		return all[:i], all[i:]
	}
	return all, nil
}

// tone returns the class that colours a severity.
func tone(s inspect.Severity) string {
	return map[inspect.Severity]string{inspect.Critical: "bad", inspect.Warning: "warn"}[s]
}

// verdict is the headline of the overview.
type verdict struct{ Tone, Title, Detail string }

// verdict sums up the problems, of which the most severe comes first.
func (c *cluster) verdict(problems []inspect.Problem) verdict {
	const found = "The list below says what is wrong, and what to do."
	switch {
	case slices.ContainsFunc(problems, func(p inspect.Problem) bool { return p.Kind == "no_quorum" && slices.Contains(p.Nodes, c.Self.Node) }):
		return verdict{"bad", "No quorum", "This node reaches too few members, so its clients’ publishes wait."}
	case c.Ready == 0:
		return verdict{"bad", "No node is ready", found}
	case len(problems) > 0:
		return verdict{tone(problems[0].Severity), "Needs attention", found}
	case len(c.Nodes) == 1:
		return verdict{"good", "All is well", "This node runs alone: no other takes over if it fails."}
	case len(c.Nodes) == c.Quorum:
		return verdict{"good", "All is well", "All nodes are ready, and ordering takes all of them."}
	}
	return verdict{"good", "All is well", fmt.Sprintf("All nodes are ready. Ordering survives the loss of %s.", plural(len(c.Nodes)-c.Quorum, "node"))}
}
