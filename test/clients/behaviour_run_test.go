package clients

import (
	"cmp"
	"os/exec"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// run is one scenario for one language, or for a pair.
type run struct {
	t       *testing.T
	stage   *stage
	name    string
	gate    *gate
	me      *driver
	drivers map[string]*driver // by the names of their handles
	names   []string           // pairs of a placeholder and its text
}

func newRun(t *testing.T, st *stage, name string, me, peer *driver) *run {
	r := &run{t: t, stage: st, name: name, gate: newGate(t, st.addr), me: me}
	r.gate.open.Store(true)
	r.drivers = map[string]*driver{"me": me, "peer": peer}
	r.names = []string{
		"~", name,
		"{gate}", st.scheme + r.gate.addr,
		"{websocket}", "ws://" + st.node.WebSockets + "/mqtt",
	}
	return r
}

func (r *run) play(s *scenario) {
	for _, st := range s.steps {
		language := r.driverOf(st).language
		allowed := st.difference(language, r.stage.versions)
		if allowed == nil {
			r.expect(st, st.result(language))
			continue
		}

		r.expectDifference(st, allowed)
		if allowed.stops {
			return
		}
	}
}

func (r *run) driverOf(st step) *driver { return cmp.Or(r.drivers[st.handle], r.me) }

// expect makes a step, which must have the wanted result.
func (r *run) expect(st step, want string) (got values) {
	// On a busy machine, a short time-out can end a call before it is sent.
	kit.Comes(kit.Patience, func() bool {
		got = r.call(st)
		endedEarly := strings.Contains(st.args, "timeout=") && matches(got, words("timeout"))
		isPending := st.call == "holds" && matches(got, words("false"))
		return r.isResult(got, want) || !endedEarly && !isPending
	})

	if !r.isResult(got, want) {
		r.t.Fatalf("%s:%d: %s in %s\n got %v\nwant %s", scenarioFile, st.line, st.call, r.driverOf(st).language,
			got, cmp.Or(want, "ok"))
	}
	return got
}

// expectDifference makes a step, which must have the listed result and not the usual one.
func (r *run) expectDifference(st step, allowed *difference) {
	r.t.Logf("line %d differs: %s", st.line, allowed.reason)
	if allowed.result == "timeout" {
		st.args += " timeout=0.5" // what never comes is not worth the usual wait
	}

	got := r.expect(st, allowed.result)
	if r.isResult(got, st.result(r.driverOf(st).language)) {
		r.t.Fatalf("%s:%d: the listed difference no longer occurs", scenarioFile, st.line)
	}
}

// isResult reports whether a result is the one that a line names. Success has no words.
func (r *run) isResult(got values, want string) bool {
	if want == "ok" {
		want = ""
	}
	return matches(got, r.parse(want))
}

func (r *run) parse(text string) values { return parseValues(text, strings.NewReplacer(r.names...)) }

func (r *run) call(st step) values {
	switch {
	case st.call == "foxmq":
		return r.command(st.args)
	case st.call == "start":
		return r.start(st)
	case st.call == "kill":
		r.kill(r.driverOf(st))
		return values{}
	case st.call == "supervise":
		return r.supervise(st)
	case st.handle == "node":
		return r.callNode(st)
	case st.handle == "gate":
		r.gate.open.Store(st.call != "shut")
		r.gate.mute.Store(st.call == "mute")
		return values{}
	case st.handle == "go":
		return r.callDriver(r.stage.driver(r.t, "go"), step{call: st.call, args: st.args})
	case st.call == "connect":
		st.args = r.stage.login() + st.args
	}
	return r.callDriver(r.driverOf(st), st)
}

// callDriver makes a call, and keeps the version or the handle that it returns.
func (r *run) callDriver(d *driver, st step) values {
	got := d.do(request{Handle: cmp.Or(st.handle, "me"), Call: st.call, Keep: st.keep, values: r.parse(st.args)})
	if st.keep == "" || got.Fields["error"] != nil {
		return got
	}
	if version, ok := got.Fields["version"]; ok {
		r.names = append(r.names, "{"+st.keep+"}", string(version))
		return got
	}

	r.drivers[st.keep] = d
	if outlastsRun := d == r.stage.drivers[d.language]; outlastsRun {
		r.t.Cleanup(func() { d.do(request{Handle: st.keep, Call: "close", values: r.parse("")}) })
	}
	return got
}

// command runs foxmq, and returns the words that it prints. With & at the end, it does not wait.
func (r *run) command(line string) values {
	line, inBackground := strings.CutSuffix(line, " &")
	args := r.parse(line).texts()

	env := []string{"FOXMQ_SERVER=" + r.stage.node.MQTT, "FOXMQ_USERNAME=agent", "FOXMQ_PASSWORD=" + password}
	if !inBackground {
		return words(strings.Fields(shell{t: r.t, env: env}.run(cluster.Binary(r.t), args...))...)
	}

	cmd := exec.CommandContext(r.t.Context(), cluster.Binary(r.t), args...)
	cmd.Env = environment(env...)
	cmd.Stderr = r.t.Output()
	kit.Must(r.t, cmd.Start())
	r.t.Cleanup(func() { _ = cmd.Wait() })
	return values{}
}
