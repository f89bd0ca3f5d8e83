package trial

import (
	"slices"
	"strings"
	"time"

	"github.com/foxmq/foxmq/test/chaos/verdict"
)

// Finish heals the network, waits until everything is delivered, and checks what the clients
// have seen.
func (s *Trial) Finish() *verdict.Report {
	s.t.Helper()
	s.Network.Heal()
	s.AwaitReady()
	if err := s.crowd.Drain(); err != nil {
		s.describe()
		s.t.Error(err) // the verdict lists what is missing
	}
	if s.work != nil {
		s.finishWork()
	}
	s.awaitRest()
	second := time.After(time.Second) // time for duplicates to arrive
	asked := s.history()
	if err := s.world.AskRetained(s.Present(), s.load, asked); err != nil {
		s.t.Error(err)
	}
	<-second
	s.crowd.Stop()
	h := s.history()
	h.Retained = asked.Retained
	r := h.Judge()
	s.summarize(r)
	if len(r.Findings) > 0 {
		s.t.Logf("findings:\n%s", strings.Join(r.Findings, "\n"))
	}
	if len(r.Faults) > 0 {
		s.t.Errorf("faults:\n%s", strings.Join(r.Faults, "\n"))
	}
	s.AssertSound()
	return r
}

// summarize logs the trial's figures.
func (s *Trial) summarize(r *verdict.Report) {
	s.t.Helper()
	slices.Sort(s.waits)
	s.t.Logf(
		"%d messages acknowledged, %d refused, %d lost; %d wills; %d delivered, of these at QoS 1 %d again, at QoS 2 %d "+
			"again after a kill, %d without DUP; %d shared; %d kills; all nodes ready after %.1fs (median), %.1fs (longest); goodbyes: %v",
		r.Acknowledged, r.Refused, r.Count(verdict.Lost), r.Wills, r.Delivered, r.Repeated, r.Count(verdict.TwiceAfter),
		r.Count(verdict.Unmarked), r.Shared, len(s.killed), s.waits[len(s.waits)/2].Seconds(),
		s.waits[len(s.waits)-1].Seconds(), s.Goodbyes())
}

// AssertSound fails the test if a node has crashed, has found that the nodes' states differ, or
// accuses a peer of misbehaving.
func (s *Trial) AssertSound() {
	s.t.Helper()
	for _, i := range s.Present() {
		status := s.AwaitStatus(i)
		if n := status.Node.Disputes; n > 0 {
			s.t.Fatalf("node %d has seen %d votes that disagree about the state", i, n)
		}
		for _, p := range status.Peers {
			if p.Malformed+p.Breaches > 0 || p.KeptAway > 0 {
				s.t.Fatalf("node %d reports a misbehaving peer: %+v", i, p)
			}
		}
	}
	for i := range s.Nodes { // former members too
		for _, line := range s.Log(i) {
			if slices.ContainsFunc(unsound, func(text string) bool { return strings.Contains(line, text) }) {
				s.t.Fatalf("node %d logged %q", i, line)
			}
		}
	}
}

// unsound lists the texts that a node logs if it crashes or its state differs. Counters are not
// enough, as a restart resets them.
var unsound = []string{
	"panic:",
	"fatal error:",
	"members disagree about the state",
	"the state differs from that of the other members",
}

// history returns what the clients have seen.
func (s *Trial) history() *verdict.History {
	h := s.crowd.History()
	h.Killed, h.Steady = func(c verdict.Conn) bool { return s.killed[c] }, s.config.Stay
	return h
}
