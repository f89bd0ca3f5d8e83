package cores

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/foxmq/foxmq/internal/util/pace"
)

const (
	// A process that uses less than one part in idleShare of a processor is not probed.
	idleShare = 100
	// probeEvery shares no short period with the 100 ms of a container's quota.
	probeEvery = 62 * time.Millisecond
	// lateProbe is the delay from which a probe shows that the process could not run.
	lateProbe = 5 * time.Millisecond
)

// Times says how the process has spent its time so far. A time that the system does not report is 0.
type Times struct {
	Used    time.Duration // on a processor, summed over all threads
	Queued  time.Duration // waiting for a processor, summed over all threads
	Stopped time.Duration // unable to run at all: held by a quota, a signal or a hypervisor
}

// Watch measures Times. Queued and Stopped grow only while the process is at work, since measuring
// them would wake an idle one. One goroutine uses a Watch.
type Watch struct {
	times Times
	works bool
}

// Sleep waits for d, and returns the times so far. ok is false if ctx has ended.
func (w *Watch) Sleep(ctx context.Context, d time.Duration) (t Times, ok bool) {
	end := time.Now().Add(d)
	if w.works {
		before := queued()
		w.times.Stopped += probe(end, func(d time.Duration) bool { return pace.Sleep(ctx, d) })
		w.times.Queued += max(0, queued()-before) // a thread may have ended
	}
	ok = pace.Sleep(ctx, time.Until(end))

	used := Used()
	w.works = used-w.times.Used > d/idleShare
	w.times.Used = used
	return w.times, ok
}

// probe estimates for how long the process cannot run before end. No counter of the system covers
// all causes, so it tries to wake at fixed moments, and counts those that it misses.
func probe(end time.Time, sleep func(time.Duration) bool) (stopped time.Duration) {
	for at := time.Now().Add(probeEvery); at.Before(end); at = at.Add(probeEvery) {
		if !sleep(time.Until(at)) {
			break
		}
		if time.Since(at) > lateProbe {
			stopped += probeEvery
		}
	}
	return stopped
}

// queued returns how long the present threads have waited for a processor. Only Linux reports it.
func queued() (total time.Duration) {
	const tasks = "/proc/self/task"
	threads, _ := os.ReadDir(tasks)
	for _, thread := range threads {
		text, _ := os.ReadFile(filepath.Join(tasks, thread.Name(), "schedstat"))
		var ran, waited time.Duration
		if _, err := fmt.Sscan(string(text), &ran, &waited); err == nil {
			total += waited
		}
	}
	return total
}
