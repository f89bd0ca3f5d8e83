//go:build linux

package deploy

import (
	"errors"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/admin/inspect"
)

func no(kind string) (inspect.Spare, error) {
	return inspect.Spare{Obstacles: []inspect.Obstacle{{Kind: kind, Text: "others lack it"}}}, nil
}

func TestARestartWaitsUntilTheOthersHaveTheHistory(t *testing.T) {
	inCluster(t, four, func(w *world) {
		// That is longer than the wait for a quorum.
		questions := 2 * int(patience/pollEvery)
		w.hosts["b"].spare = func() (inspect.Spare, error) {
			w.did("restart a")
			if questions--; questions > 0 {
				return no(inspect.ObstacleFetching)
			}
			return inspect.Spare{Spare: true}, nil
		}

		w.spread("foxmq.toml", "a = 2\n")
		said := w.succeeds(Config{}, "b: waiting; others lack it")
		w.did("restart a, restart b, restart c, restart d")
		if questions > 0 || strings.Contains(said, "cannot do without") {
			t.Errorf("b has restarted before the yes:\n%s", said)
		}
	})
}

func TestANoThatLastsOnlyWarns(t *testing.T) {
	inCluster(t, four, func(w *world) {
		w.hosts["a"].spare = func() (inspect.Spare, error) { return no(inspect.ObstacleFetching) }
		w.hosts["b"].spare = func() (inspect.Spare, error) { return no(inspect.ObstacleBacklog) }
		w.hosts["c"].spare = func() (inspect.Spare, error) { return inspect.Spare{}, errors.New("unexpected request") }

		w.spread("foxmq.toml", "a = 2\n")
		said := w.succeeds(Config{}, "cannot do without a yet: others lack it", "cannot do without b yet")
		w.did("restart a, restart b, restart c, restart d")
		if strings.Contains(said, "b: waiting; others") || strings.Contains(said, "without c") {
			t.Errorf("it waits for a backlog, or warns of an older host:\n%s", said)
		}

		w.spread("foxmq.toml", "a = 3\n")
		said = w.succeeds(Config{AllowOutage: true}, "cannot do without a yet")
		if strings.Contains(said, "waiting; others") {
			t.Errorf("it waits although an outage is allowed:\n%s", said)
		}
	})
}
