package replica_test

import (
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica"
)

func keeping(conn uint64) *replica.Subscribe {
	cmd := subscription(conn, "$queue/q/t")
	cmd.Queues.KeepJobs = true
	return cmd
}

// newKeepingWorkshop has a job in flight to worker 1, which keeps its jobs. Worker 2 is idle.
func newKeepingWorkshop(t *testing.T) *workshop {
	w := newWorkshop(t, 2, 1, replica.QueueSettings{Attempts: 3})
	w.raise(level.KeptJobs)
	w.do(keeping(1))
	w.assigned = nil
	return w
}

func TestAKeptJobWaitsForItsOwnUserButNotForEver(t *testing.T) {
	w := newKeepingWorkshop(t)
	w.do(&replica.End{Connection: 1, Interrupted: true})
	w.do(&replica.Connect{Connection: 3, ClientID: "1", User: "other"})
	w.do(keeping(3))

	if seconds := w.awaitJob(); seconds != 30 {
		t.Errorf("the job is kept for %v seconds", seconds)
	}
}

func TestNoJobIsKeptForAWorkerThatHasGone(t *testing.T) {
	for _, cmd := range []replica.Command{
		&replica.End{Connection: 1},
		&replica.End{Connection: 1, Failed: true, HasUnsent: true, Unsent: 9},
		&replica.Disconnect{ClientID: "1"},
		&replica.Connect{Connection: 3, ClientID: "1", User: "other"},
	} {
		w := newKeepingWorkshop(t)
		w.do(cmd)
		if len(w.assigned) != 1 {
			t.Errorf("after %+v, the queue is %+v", cmd, w.queue())
		}
	}
}

func TestAKeptJobThatRestartsItsWorkerBecomesADeadLetter(t *testing.T) {
	w := newKeepingWorkshop(t)
	for conn := uint64(3); conn <= 5; conn++ {
		w.do(&replica.Connect{Connection: conn, ClientID: "1"})
		w.do(keeping(conn))
	}

	if len(w.assigned) != 2 || w.assigned[1].Conn.Number != 4 || w.queue().Dead.Waiting != 1 {
		t.Errorf("the job went to %+v, and the queue is %+v", w.assigned, w.queue())
	}
}

func TestKeptJobsWaitForTheirLevel(t *testing.T) {
	w := newWorkshop(t, 1, 0, replica.QueueSettings{})
	for _, cmd := range []replica.Command{keeping(1), &replica.End{Connection: 1, Interrupted: true}} {
		if got := w.do(cmd).Outcome; got != replica.Invalid {
			t.Errorf("%+v has the outcome %d", cmd, got)
		}
	}
}
