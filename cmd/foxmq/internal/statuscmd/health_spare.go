package statuscmd

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/exit"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/remote"
	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/apiclient"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/hint"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// askEvery is how often foxmq health --wait repeats its question.
const askEvery = 500 * time.Millisecond

// untilYes repeats a question until it succeeds, its answer is final, or the time is over. It returns
// the last error, which a terminal shows meanwhile.
func untilYes(cmd *cobra.Command, wait time.Duration, ask func() (final bool, _ error)) error {
	if wait == 0 {
		_, err := ask()
		return err
	}
	ctx, cancel := context.WithTimeout(cmd.Context(), wait)
	defer cancel()

	var shown atomic.Value
	shown.Store("")
	return output.WithProgress(cmd.ErrOrStderr(), func() string { return shown.Load().(string) }, func() error {
		for {
			final, err := ask()
			if err == nil || final || !pace.Sleep(ctx, askEvery) {
				return err
			}
			shown.Store("waiting; " + strings.ReplaceAll(err.Error(), "\n", "; "))
		}
	})
}

// askSpare prints whether the cluster can do without a node, and fails if it cannot.
func askSpare(cmd *cobra.Command, nodes remote.Nodes, wait time.Duration, beforeRestart bool) error {
	if len(nodes) > 1 {
		return exit.Usagef("--spare is about one node, and FOXMQ_ADMIN names %d; choose with --admin-addr", len(nodes))
	}
	node := nodes[0]

	var answer inspect.Spare
	err := untilYes(cmd, wait, func() (final bool, err error) {
		answer, err = node.Spare(cmd.Context())
		switch {
		case err != nil: // a restart is the remedy for a node that is not ready either
			return isRefused(err) || beforeRestart && !isReady(cmd.Context(), node), err
		case answer.Spare:
			return true, nil
		}
		return beforeRestart && !delaysRestart(cmd.Context(), node, &answer), refusalOf(&answer)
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

// delaysRestart reports whether a node that keeps its disk should wait for a no to pass.
func delaysRestart(ctx context.Context, node *apiclient.Client, no *inspect.Spare) bool {
	kinds := container.Map(no.Obstacles, func(o inspect.Obstacle) string { return o.Kind })

	// If hardly another member is ready, and neither is this one, there is no quorum left to protect.
	// This node's readiness alone would not tell: one that is behind still votes.
	if slices.Contains(kinds, inspect.ObstacleQuorum) && slices.Contains(kinds, inspect.ObstacleCatchingUp) {
		return isReady(ctx, node)
	}

	// A backlog may last for days, and is still on the disk afterwards.
	return slices.ContainsFunc(kinds, func(kind string) bool { return kind != inspect.ObstacleBacklog })
}

func isReady(ctx context.Context, node *apiclient.Client) bool {
	ctx, cancel := context.WithTimeout(ctx, node.Timeout)
	defer cancel()

	_, err := node.Ready(ctx)
	return err == nil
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

// isRefused reports whether the node has refused the request itself, as for a wrong token.
func isRefused(err error) bool {
	refused, ok := errors.AsType[*admin.Error](err)
	return ok && refused.Status < http.StatusInternalServerError
}
