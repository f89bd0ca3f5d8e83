package trial

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/test/chaos/roam"
)

// Logf adds a timestamped line to the trial's log. The line is printed at once with -v, and
// otherwise only if the test fails.
func (s *Trial) Logf(format string, args ...any) {
	s.t.Helper()
	event := fmt.Sprintf("%8.3fs ", time.Since(s.began).Seconds()) + fmt.Sprintf(format, args...)
	s.events = append(s.events, event)
	if testing.Verbose() {
		s.t.Log(event)
	}
}

// shownEvents is how many lines from the end of the trial's log a failed test prints.
const shownEvents = 40

// reportFailure prints the end of the trial's log if the test has failed, and writes the whole log
// to the cluster's directory.
func (s *Trial) reportFailure() {
	if !s.t.Failed() {
		return
	}
	s.t.Logf("seed %d; what has happened last:\n%s", s.config.Seed,
		strings.Join(s.events[max(0, len(s.events)-shownEvents):], "\n"))
	if s.Cluster == nil {
		return
	}
	s.keep("events.log", []byte(strings.Join(s.events, "\n")+"\n"))
	if history, err := json.Marshal(s.history()); err == nil {
		s.keep("history.json", history)
	}
}

func (s *Trial) keep(file string, b []byte) {
	if err := os.WriteFile(filepath.Join(s.Dir(), file), b, 0o600); err != nil {
		s.t.Log(err)
	}
}

// describe logs the state of the nodes and clients.
func (s *Trial) describe() {
	for _, i := range s.Present() {
		status, err := s.Status(i)
		s.Logf("node %d: %+v %v", i, status.Node, err)
	}
	for i, p := range s.crowd.Publishers {
		sent, answered := p.Count()
		s.Logf("publisher %d: %d sent, %d answered, %d connections", i, sent, answered, p.Conns())
	}
	for i, r := range s.crowd.Receivers() {
		all, distinct := r.Count()
		s.Logf("subscriber %d: %d received, %d different, %d connections", i, all, distinct, r.Conns())
	}
}

// AssertOnlyReconnects runs f, and fails if clients meanwhile get any error other than one that
// asks them to reconnect.
func (s *Trial) AssertOnlyReconnects(f func()) {
	s.t.Helper()
	before := s.Goodbyes()
	f()
	for reason, n := range s.Goodbyes() {
		if _, told, _ := strings.Cut(reason, ": "); n > before[reason] && !slices.Contains(reconnects, told) {
			s.t.Errorf("clients were told %d times %q", n-before[reason], reason)
		}
	}
}

// reconnects lists the reason codes that only make a client reconnect.
var reconnects = []string{"server unavailable", "server shutting down", "session taken over"}

// Goodbyes counts, by reason, how often nodes refused connections or messages, or ended
// connections.
func (s *Trial) Goodbyes() map[string]int {
	all := map[string]int{}
	for _, some := range slices.Concat(
		container.Map(s.crowd.Publishers, (*roam.Publisher).Goodbyes),
		container.Map(s.crowd.Receivers(), (*roam.Subscriber).Goodbyes),
	) {
		for reason, n := range some {
			all[reason] += n
		}
	}
	return all
}
