package statuscmd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/remote"
	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/util/hint"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// askEvery is how often foxmq health --wait repeats its question.
const askEvery = 500 * time.Millisecond

// untilYes repeats a question until it succeeds or the time is over, and returns its last error. A
// terminal shows that error meanwhile.
func untilYes(cmd *cobra.Command, wait time.Duration, ask func() error) error {
	if wait == 0 {
		return ask()
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), wait)
	defer cancel()

	var shown atomic.Value
	shown.Store("")
	return output.WithProgress(cmd.ErrOrStderr(), func() string { return shown.Load().(string) }, func() error {
		for {
			err := ask()
			if err == nil || isFinal(err) || !pace.Sleep(ctx, askEvery) {
				return err
			}
			shown.Store("waiting; " + strings.ReplaceAll(err.Error(), "\n", "; "))
		}
	})
}

// askSpare prints whether the cluster can do without a node, and fails if it cannot.
func askSpare(cmd *cobra.Command, nodes remote.Nodes, wait time.Duration) error {
	if len(nodes) > 1 {
		return exit.Usagef("--spare is about one node, and FOXMQ_ADMIN names %d; choose with --admin-addr", len(nodes))
	}

	var answer inspect.Spare
	err := untilYes(cmd, wait, func() (err error) {
		answer, err = nodes[0].Spare(cmd.Context())
		if err == nil && !answer.Spare {
			err = refusalOf(&answer)
		}
		return err
	})
	if err != nil {
		return err
	}

	fmt.Fprintln(cmd.OutOrStdout(), "yes: "+subjectOf(&answer))
	for _, note := range answer.Notes {
		fmt.Fprintln(cmd.OutOrStdout(), output.Printable(note))
	}
	return nil
}

func subjectOf(answer *inspect.Spare) string {
	node := inspect.Numbered("node", answer.Without)
	if answer.DataOnly {
		return "no data depends on " + node
	}
	return "the cluster can do without " + node
}

// refusalOf returns a no as an error, with a line for each obstacle and note.
func refusalOf(answer *inspect.Spare) error {
	lines := []string{"no: the cluster needs " + inspect.Numbered("node", answer.Without)}
	remedy := "keep it running; --wait 10m waits for a yes"
	for _, o := range answer.Obstacles {
		lines = append(lines, output.Printable(o.Text))
		switch o.Kind {
		case inspect.ObstacleBacklog:
			remedy = "let those messages be delivered, or give all members the same keep-stream and enough disk space"
		case inspect.ObstacleAlone:
			remedy = "foxmq backup saves its data, and foxmq members add makes a cluster of it"
		}
	}
	for _, note := range answer.Notes {
		lines = append(lines, output.Printable(note))
	}
	return hint.With(errors.New(strings.Join(lines, "\n")), "%s", remedy)
}

// isFinal reports whether the node has refused the request itself, as for a wrong token.
func isFinal(err error) bool {
	refused, ok := errors.AsType[*admin.Error](err)
	return ok && refused.Status < http.StatusInternalServerError
}
