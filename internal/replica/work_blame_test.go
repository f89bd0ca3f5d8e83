package replica_test

import (
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/command"
)

// newBlameWorkshop has three jobs. The first has crashed its workers, and has one attempt left.
// Worker 4 has just joined.
func newBlameWorkshop(t *testing.T, at int) *workshop {
	w := newCrashWorkshop(t, at, 1, 3)
	w.do(crash(2))
	w.start(detailed(3))
	w.do(crash(3))

	w.assigned = nil
	w.start(detailed(4))
	return w
}

func TestABlamedJobHasCompanyUntilItsLastAttempt(t *testing.T) {
	w := newCrashWorkshop(t, level.ShortIsolation, 1, 3)
	w.do(crash(2))
	w.start(detailed(3))
	w.wantAssigned(3, 3, 3)

	w.do(crash(3))
	w.start(detailed(4))
	w.wantAssigned(4)

	w.finish(4, 0)
	w.wantAssigned(4, 4)
	if _, _, waits := w.Beat(); waits {
		t.Error("the finished job still needs the clock")
	}
}

func TestEachPardonLengthensTheIsolationUntilACrashCounts(t *testing.T) {
	w := newBlameWorkshop(t, level.ShortIsolation)

	conn := uint64(4)
	for _, want := range []float64{5, 120, 3600} {
		w.wantAssigned(conn)
		if got := w.awaitJob(); got != want {
			t.Errorf("the job has run alone for %v s, want %v", got, want)
		}
		w.wantAssigned(conn, conn)

		w.do(crash(conn))
		conn++
		w.start(detailed(conn))
	}

	w.wantAssigned(conn, conn, conn)
	if dead := w.queue().Dead.Waiting; dead != 0 {
		t.Fatalf("%d jobs are dead letters already", dead)
	}
	w.do(crash(conn))
	if dead := w.queue().Dead.Waiting; dead != 1 {
		t.Errorf("%d jobs are dead letters, want 1", dead)
	}
}

func TestAJobThatCrashesAfterItsCompanyHasFinishedIsADeadLetter(t *testing.T) {
	w := newBlameWorkshop(t, level.ShortIsolation)
	w.wantAssigned(4)
	w.awaitJob()
	w.finish(4, 1, 2)

	w.do(crash(4))
	if dead := w.queue().Dead.Waiting; dead != 1 {
		t.Errorf("%d jobs are dead letters, want 1", dead)
	}
}

func TestCrashesInCompanyCostAJobOneAttempt(t *testing.T) {
	for _, at := range []int{level.IsolatedJobs, level.ShortIsolation} {
		w := newCrashWorkshop(t, at, 1, 2)
		w.do(&command.SetQueue{Name: "q", Settings: command.QueueSettings{Attempts: 5}})

		conn := uint64(2)
		for w.queue().Live.Assigned > 1 {
			w.do(crash(conn))
			conn++
			w.start(detailed(conn))
		}

		rejections := uint64(0)
		for ; w.queue().Dead.Waiting == 0 && rejections < 10; rejections++ {
			numbers := []uint64{rejections}
			w.do(&command.Ack{Connection: conn, Done: numbers, Refused: numbers})
		}
		if rejections != 4 {
			t.Errorf("at level %d, the job is a dead letter after %d rejections, want 4", at, rejections)
		}
	}
}

func TestAKeptJobUsesUpNoPardon(t *testing.T) {
	w := newCrashWorkshop(t, level.ShortIsolation, 2, 2)
	w.do(&command.SetQueue{Name: "q", Settings: command.QueueSettings{Attempts: 2}})
	w.do(crash(2))
	w.awaitJob()
	w.wantAssigned(3)

	// Worker 3 restarts before its node notices the crash. The blamed job is its younger one.
	w.do(&command.Connect{Connection: 4, ClientID: "3"})
	w.do(detailed(4))
	w.wantAssigned(4, 4)

	w.finish(4, 1)
	w.publish()
	if got := w.awaitJob(); got != 5 {
		t.Errorf("the job has run alone for %v s, want 5", got)
	}
}

func TestAJobRunsAloneAlthoughItsWorkerReturnsLate(t *testing.T) {
	w := newCrashWorkshop(t, level.ShortIsolation, 1, 3)
	w.do(&command.SetQueue{Name: "q", Settings: command.QueueSettings{Attempts: 2}})
	w.do(crash(2))
	for range 100 {
		w.now += second / 4
		w.do(&command.Tick{})
	}
	if _, _, waits := w.Beat(); waits {
		t.Error("a job without workers still needs the clock")
	}

	w.start(detailed(3))
	w.wantAssigned(3)
}

func TestAWorkerIsSparedOnlyForAWhile(t *testing.T) {
	w := newCrashWorkshop(t, level.ShortIsolation, 2, 2)
	w.do(&command.SetQueue{Name: "q", Settings: command.QueueSettings{Attempts: 2}})
	w.do(crash(2))

	// The job of worker 3 waits for this one.
	w.publish()
	w.wantAssigned()
	w.awaitJob()
	w.wantAssigned(3)
	w.awaitJob()
	w.wantAssigned(3)
}

func TestTheRiseEndsAnIsolationForGood(t *testing.T) {
	w := newCrashWorkshop(t, level.IsolatedJobs, 1, 3)
	w.do(crash(2))
	w.start(detailed(3))
	w.wantAssigned(3)

	w.raise(level.ShortIsolation)
	w.do(&command.Tick{})
	if assigned := w.queue().Live.Assigned; assigned != 3 {
		t.Errorf("the worker has %d jobs, want 3", assigned)
	}
}

func TestTheRiseLetsALastAttemptRunAloneForAWhile(t *testing.T) {
	w := newBlameWorkshop(t, level.IsolatedJobs)
	w.wantAssigned(4)

	w.raise(level.ShortIsolation)
	if got := w.awaitJob(); got != 5 {
		t.Errorf("the job has run alone for %v s, want 5", got)
	}
	w.wantAssigned(4, 4)
}
