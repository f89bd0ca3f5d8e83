package replica_test

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
)

func detailed(conn uint64) *command.Subscribe {
	cmd := keeping(conn)
	cmd.Queues.Details = true
	return cmd
}

func crash(conn uint64) *command.End {
	return &command.End{Connection: conn, Failed: true, HasUnsent: true, Unsent: math.MaxUint32}
}

// newCrashWorkshop has workers from connection 2 on, which share the jobs. Connection 1 publishes.
func newCrashWorkshop(t *testing.T, at, workers, jobs int) *workshop {
	w := newWorkshop(t, 0, 0, command.QueueSettings{Attempts: 3})
	w.raise(at)
	w.do(&command.Connect{Connection: 1, ClientID: "publisher"})
	for i := range uint64(workers) {
		w.start(detailed(i + 2))
	}
	for range jobs {
		w.publish()
	}

	w.assigned = nil
	return w
}

// start connects a new worker.
func (w *workshop) start(join *command.Subscribe) {
	w.do(&command.Connect{Connection: join.Connection, ClientID: fmt.Sprint(join.Connection)})
	w.do(join)
}

func (w *workshop) finish(conn uint64, numbers ...uint64) {
	w.do(&command.Ack{Connection: conn, Done: numbers})
}

func TestACrashCostsTheOtherJobsOneAttempt(t *testing.T) {
	w := newCrashWorkshop(t, level.IsolatedJobs, 1, 3)
	w.do(crash(2))

	// The third job crashes each worker that gets it.
	w.start(detailed(3))
	w.wantAssigned(3)
	w.finish(3, 0)
	w.wantAssigned(3, 3)
	w.do(crash(3))

	w.start(detailed(4))
	w.wantAssigned(4)
	w.finish(4, 0)
	for conn := uint64(4); conn <= 6; conn++ {
		w.wantAssigned(conn)
		w.do(crash(conn))
		w.start(detailed(conn + 1))
	}

	if q := w.queue(); q.Dead.Waiting != 1 || q.Live.Waiting+q.Live.Assigned != 0 {
		t.Errorf("the queue is %+v", q)
	}
}

func TestOneWorkerRunsEmptyForAnIsolatedJob(t *testing.T) {
	w := newCrashWorkshop(t, level.IsolatedJobs, 3, 3)
	w.do(crash(2))
	w.publish()
	w.publish()
	w.wantAssigned(4, 4)

	w.finish(3, 0)
	w.publish()
	w.wantAssigned(3, 4)

	w.finish(3, 1)
	w.publish()
	w.wantAssigned(3)
}

func TestASparedWorkerGoesOnWhenTheIsolatedJobIsGone(t *testing.T) {
	w := newCrashWorkshop(t, level.IsolatedJobs, 2, 0)
	w.do(&command.Publish{Connection: 1, Message: command.Message{Topic: "t", QoS: 1, HasExpiry: true, Expiry: 1}})
	w.publish()
	w.do(crash(2))
	w.publish()
	w.wantAssigned(2, 3)
	if got := w.queue().Live.Waiting; got != 2 {
		t.Errorf("%d jobs wait", got)
	}

	w.now += 2 * second
	w.do(&command.Tick{})
	w.wantAssigned(3)
}

// overtakeIsolatedJob has worker 3 hang, and worker 4 always hold a job, until that gets the isolated
// one. It returns how many later jobs have come first.
func (w *workshop) overtakeIsolatedJob() (overtaken uint64) {
	w.do(&command.SetQueue{Name: "q", Settings: command.QueueSettings{Prefetch: 2}})
	w.do(crash(2))

	for ; overtaken < 1000; overtaken++ {
		w.publish()
		if w.assigned[overtaken].Delivery.Attempt == 2 {
			return overtaken
		}
		w.finish(4, overtaken)
	}
	w.t.Fatal("the isolated job still waits")
	return 0
}

func TestAnIsolatedJobStopsWaitingForAWorkerThatHangs(t *testing.T) {
	w := newCrashWorkshop(t, level.IsolatedJobs, 3, 3)
	overtaken := w.overtakeIsolatedJob()
	if overtaken < 16 {
		t.Fatalf("only %d jobs have overtaken it", overtaken)
	}

	// Worker 3 is no longer spared, and worker 4 gets nothing more.
	w.assigned = w.assigned[overtaken:]
	w.finish(4, overtaken)
	w.publish()
	w.wantAssigned(4, 3)
}

func TestTheOnlyWorkerGoesOnBesideAJobThatHangs(t *testing.T) {
	w := newCrashWorkshop(t, level.IsolatedJobs, 2, 2)
	w.do(&command.SetQueue{Name: "q", Settings: command.QueueSettings{Prefetch: 2}})
	w.do(crash(2))

	// Worker 3 never finishes its first job.
	piled := 0
	for ; piled < 1000 && len(w.assigned) == 0; piled++ {
		w.publish()
	}
	if piled < 16 || len(w.assigned) != 1 || w.assigned[0].Delivery.Attempt != 2 {
		t.Fatalf("after %d jobs, %d are assigned, want only the isolated one", piled, len(w.assigned))
	}

	w.finish(3, 1)
	w.wantAssigned(3, 3)
}

func TestAFullQueueDoesNotWaitForItsOnlyWorkerToRunEmpty(t *testing.T) {
	w := newCrashWorkshop(t, level.IsolatedJobs, 2, 2)
	w.do(&command.SetQueue{Name: "q", Settings: command.QueueSettings{Messages: 4}})
	w.do(crash(2))

	// Worker 3 never finishes its first job.
	w.publish()
	w.wantAssigned()
	w.publish()
	w.wantAssigned(3)

	w.finish(3, 1)
	w.wantAssigned(3, 3)
}

func TestJobsThatAQuotaDropsEndTheWaitForTheOnlyWorker(t *testing.T) {
	w := newCrashWorkshop(t, level.IsolatedJobs, 0, 0)
	w.do(&command.RemoveQueue{Name: "q"})
	w.do(quotaOf("ann", limit.PoolWaiting, 4))
	for conn := uint64(2); conn <= 3; conn++ {
		w.do(&command.Connect{Connection: conn, ClientID: fmt.Sprint(conn), User: "ann"})
		w.do(detailed(conn))
	}
	w.publish()
	w.publish()
	w.do(&command.SetQueue{Name: "q", Settings: command.QueueSettings{Prefetch: 2}})
	w.assigned = nil
	w.do(crash(2))

	// Worker 3 never finishes its first job.
	came := 0
	for ; came < 100 && len(w.assigned) == 0; came++ {
		w.publish()
	}
	if came < 16 || w.Counts().WorkDropped == 0 || len(w.assigned) != 1 || w.assigned[0].Delivery.Attempt != 2 {
		t.Fatalf("after %d jobs, %d are assigned, want only the isolated one", came, len(w.assigned))
	}

	w.finish(3, 1)
	w.wantAssigned(3, 3)
}

func TestAnIsolatedJobIsNotBlamedBesideAnOlderOne(t *testing.T) {
	w := newCrashWorkshop(t, level.IsolatedJobs, 3, 3)
	w.overtakeIsolatedJob()
	w.do(crash(4))

	w.assigned = nil
	w.start(detailed(5))
	w.start(detailed(6))
	for _, e := range w.assigned {
		if e.Delivery.Attempt != 2 {
			t.Errorf("worker %d gets attempt %d, want 2", e.Conn.Number, e.Delivery.Attempt)
		}
	}
	w.wantAssigned(5, 6)
}

func TestABurstOfJobsDoesNotEndTheWaitForAnEmptyWorker(t *testing.T) {
	w := newCrashWorkshop(t, level.IsolatedJobs, 3, 3)
	w.do(&command.SetQueue{Name: "q", Settings: command.QueueSettings{Prefetch: 2}})
	w.do(crash(2))
	for range 100 {
		w.publish()
	}

	w.finish(4, 0)
	if last := w.assigned[len(w.assigned)-1]; last.Delivery.Attempt != 1 {
		t.Error("the isolated job runs beside another")
	}
}

func TestOnlyWorkersWithDetailsRunJobsAlone(t *testing.T) {
	// Another kind of worker is not limited.
	w := newCrashWorkshop(t, level.IsolatedJobs, 1, 3)
	w.do(crash(2))
	w.start(keeping(3))
	w.wantAssigned(3, 3, 3)

	// Its crash isolates no job.
	w = newCrashWorkshop(t, level.IsolatedJobs, 1, 3)
	w.do(keeping(2))
	w.do(crash(2))
	w.start(detailed(3))
	w.wantAssigned(3, 3, 3)
}

func TestKeptJobsReturnTogetherWithAnIsolatedOne(t *testing.T) {
	w := newCrashWorkshop(t, level.IsolatedJobs, 1, 3)
	w.do(&command.Connect{Connection: 3, ClientID: "2"})
	w.do(detailed(3))
	w.publish()
	w.wantAssigned(3, 3, 3)

	w.finish(3, 0)
	w.wantAssigned(3)
}

func TestAWorkerThatRestartsWithItsIDKillsNoGoodJob(t *testing.T) {
	for i, attempts := range []uint32{2, 3, 5, 2, 3, 5} {
		w := newCrashWorkshop(t, []int{level.IsolatedJobs, level.ShortIsolation}[i/3], 1, 0)
		w.do(&command.SetQueue{Name: "q", Settings: command.QueueSettings{Attempts: attempts}})
		for _, name := range []string{"good", "good", "bad"} {
			w.do(&command.Publish{Connection: 1, Message: command.Message{Topic: "t", QoS: 1, Payload: []byte(name)}})
		}

		// The bad job crashes the worker before another one is done. No node notices that.
		isBad := func(e effect.Effect) bool { return string(e.Delivery.Message.Payload) == "bad" }
		for conn := uint64(2); len(w.assigned) > 0 && conn < 100; {
			got := w.assigned
			w.assigned = nil
			if slices.ContainsFunc(got, isBad) {
				conn++
				w.do(&command.Connect{Connection: conn, ClientID: "2"})
				w.do(detailed(conn))
				continue
			}
			for _, e := range got {
				w.finish(conn, e.Delivery.Number)
			}
		}

		if dead, done := w.queue().Dead.Waiting, w.Counts().WorkDone; dead != 1 || done != 2 {
			t.Errorf("with %d attempts, %d jobs are done, and %d are dead letters", attempts, done, dead)
		}
	}
}

func TestAWorkerThatReconnectsKeepsItsJobsWhileTheyHaveAttempts(t *testing.T) {
	w := newCrashWorkshop(t, level.IsolatedJobs, 1, 3)
	w.start(detailed(9))
	for conn := uint64(3); conn <= 4; conn++ {
		w.do(&command.Connect{Connection: conn, ClientID: "2"})
		w.do(detailed(conn))
		w.wantAssigned(conn, conn, conn)
	}
}

// crashProne draws what is rare in workDraw.command: workers that hold several jobs, and crash.
func (d *workDraw) crashProne(c *slowClient) command.Command {
	isMember := slices.ContainsFunc(d.members, func(m *slowMember) bool { return m.client == c && m.lane == "a" })

	switch n := d.IntN(20); {
	case c.conn == 0 || n < 5:
		return d.command(c)
	case !isMember || n < 6:
		cmd := joining(c.conn, "$queue/a/t/#")
		cmd.Queues.Settings = d.settings()
		cmd.Queues.Settings.Messages = 12
		cmd.Queues.Settings.Attempts = 2 + d.Uint32N(3)
		cmd.Queues.Settings.Prefetch = 3
		cmd.Queues.Details = d.IntN(8) > 0
		cmd.Queues.KeepJobs = true
		cmd.Queues.Stopping = d.IntN(10) == 0
		d.join(c, "a", "t/#", cmd.Queues)
		return cmd
	case n < 8:
		cmd := crash(c.conn)
		d.disconnect(c, cmd.Unsent, false)
		return cmd
	case n < 10:
		return d.connect(c)
	case n < 14 && len(d.held(c)) > 0:
		return d.ack(c)
	}

	m := command.Message{Topic: "t/1", Payload: fmt.Append(nil, d.m.Index()), QoS: 1}
	ends := int64(0)
	if d.IntN(4) == 0 {
		m.HasExpiry = true
		m.Expiry = 4
		ends = d.now + 4
	}
	d.publish(m.Topic, string(m.Payload), ends)
	return &command.Publish{Connection: c.conn, Message: m}
}

// neverEmpty draws workers that always hold a job. The last client crashes instead, and may stay
// away for long.
func (d *workDraw) neverEmpty(c *slowClient) command.Command {
	isMember := slices.ContainsFunc(d.members, func(m *slowMember) bool { return m.client == c })
	crashes := c == d.clients[2]

	switch held := d.held(c); {
	case c.conn == 0 && c.next > 0 && d.IntN(100) > 0:
		return &command.Tick{}
	case c.conn == 0:
		return d.connect(c)
	case !isMember:
		cmd := joining(c.conn, "$queue/a/t/#")
		cmd.Queues.Settings = d.settings()
		cmd.Queues.Settings.Attempts = 4
		cmd.Queues.Settings.Prefetch = 2
		cmd.Queues.Details = true
		d.join(c, "a", "t/#", cmd.Queues)
		return cmd
	case crashes && len(held) > 0:
		cmd := crash(c.conn)
		d.disconnect(c, cmd.Unsent, false)
		return cmd
	case len(held) > 1:
		d.finish(held[0])
		return &command.Ack{Connection: c.conn, Done: []uint64{held[0].number}}
	}

	m := command.Message{Topic: "t/1", Payload: fmt.Append(nil, d.m.Index()), QoS: 1}
	d.publish(m.Topic, string(m.Payload), 0)
	return &command.Publish{Connection: c.conn, Message: m}
}

func TestIsolatedJobsAgainstTheOracle(t *testing.T) {
	spared, gaveUp, separated, lapsed := 0, 0, 0, 0
	for run := range uint64(30) {
		seed, at := run, level.IsolatedJobs
		if run >= 18 {
			seed, at = run-18, level.ShortIsolation
		}

		d := newWorkDraw(t, seed, at)
		d.m.every = 5 + seed%7
		draw := d.crashProne
		if seed >= 12 {
			draw = d.neverEmpty
		}

		for step := range 300 {
			if got, want := d.step(draw); !slices.Equal(got, want) {
				t.Fatalf("level %d, seed %d, step %d: got %q, want %q", at, seed, step, got, want)
			}
		}
		spared += d.spared
		gaveUp += d.gaveUp
		separated += d.separated
		lapsed += d.lapsed
	}

	if lapsed == 0 {
		t.Error("no isolation has ended by its time")
	}
	if separated == 0 {
		t.Error("no job was taken from the others for its last attempt")
	}
	if spared == 0 || gaveUp == 0 {
		t.Errorf("workers were spared for isolated jobs %d times, and %d times in vain", spared, gaveUp)
	}
}

func TestIsolatedJobsWaitForTheirLevel(t *testing.T) {
	w := newCrashWorkshop(t, level.Checks, 1, 3)
	w.do(crash(2))
	w.start(detailed(3))
	w.wantAssigned(3, 3, 3)
}
