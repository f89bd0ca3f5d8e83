package clients

import (
	"slices"
	"strconv"
	"strings"

	"github.com/foxmq/foxmq/test/kit"
)

// start connects a client in a new process, as the run's own user.
func (r *run) start(st step) values {
	d := r.stage.packages.start(r.t, r.me.language)
	return r.callDriver(d, step{keep: st.keep, call: "connect", args: r.stage.login() + " user=~" + st.args})
}

// kill kills the run's process, and waits until the node has noticed.
func (r *run) kill(d *driver) {
	d.kill()
	kit.Await(r.t, "the killed process's connections to end", func() bool { return r.connections() == 0 })
}

// supervise restarts a worker until the run's queue is empty, and returns the jobs that were done.
// The job "crash" kills its process before any job that runs beside it has ended.
func (r *run) supervise(st step) values {
	var done []string
	for r.queue().jobs() > 0 {
		r.expect(step{line: st.line, keep: "p", call: "start"}, "ok")
		r.expect(step{line: st.line, keep: "w", handle: "p", call: "work", args: st.args + " hold=true"}, "ok")
		done = append(done, r.workUntilCrash(st.line)...)
		r.kill(r.drivers["p"])
	}

	slices.Sort(done)
	return words(done...)
}

// workUntilCrash lets the supervised worker finish its jobs, until "crash" is among them or none is left.
func (r *run) workUntilCrash(line int) (done []string) {
	for left := r.queue().jobs(); left > 0; {
		kit.Await(r.t, "the worker to get a job", func() bool { return r.queue().InFlight > 0 })
		collect := step{line: line, handle: "w", call: "collect", args: strconv.Itoa(r.queue().InFlight)}
		running := r.expect(collect, "...").texts()
		if slices.Contains(running, "crash") {
			break
		}

		r.expect(step{line: line, handle: "w", call: "finish", args: strings.Join(running, " ")}, "ok")
		done = append(done, running...)
		left -= len(running)
		kit.Await(r.t, "the jobs to be acknowledged", func() bool { return r.queue().jobs() <= left })
	}
	return done
}
