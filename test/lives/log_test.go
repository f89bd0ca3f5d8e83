package lives

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"
)

// logf adds a line to the life's log, which has the faults and the logs of all nodes in one order.
func (l *life) logf(format string, args ...any) {
	line := fmt.Sprintf(format, args...)
	l.mu.Lock()
	defer l.mu.Unlock()
	fmt.Fprintf(l.log, "%10.4f %s\n", time.Since(l.began).Seconds(), line)
	for text, logged := range l.awaited {
		if strings.Contains(line, text) {
			close(logged)
			delete(l.awaited, text)
		}
	}
}

// nodeLog receives the log of one process, a line at a time.
type nodeLog struct {
	host  *host
	alive context.Context
}

func withoutTime(groups []string, a slog.Attr) slog.Attr {
	if len(groups) == 0 && a.Key == slog.TimeKey && a.Value.Kind() == slog.KindTime {
		return slog.Attr{}
	}
	return a
}

// divergence lists what a node logs if its state differs from that of another one. Counters would
// not do: a restart resets them.
var divergence = []string{
	"members disagree about the state",
	"the state differs from that of the other members",
	"this node's state is wrong",
}

// More lines of the nodes on which checks depend.
const (
	equivocation   = "equivocation: member signed two events"
	epochBegun     = "epoch begun"
	levelRaised    = "machine level raised"
	raisedTo       = levelRaised + `" target=foxmq::node level=`
	membersChanged = "members changed"
	startingAgain  = "starting again"
	declaredDead   = "the other members declared this node dead"
	closesClients  = "this node closes its clients"
	refusedAsLate  = "the client id has connected again meanwhile"
	lateFeeder     = "its events are late"
	slowFeeder     = "another member may be faster"
)

// TestWatchedLinesExist keeps a reworded log line from disabling a check.
func TestWatchedLinesExist(t *testing.T) {
	var source strings.Builder
	for _, dir := range []string{"internal/server", "internal/broker", "internal/node", "internal/node/*"} {
		paths, _ := filepath.Glob(filepath.Join("../..", dir, "*.go")) // the pattern is valid
		for _, path := range paths {
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			if !strings.HasSuffix(path, "_test.go") {
				source.Write(text)
			}
		}
	}
	watched := []string{
		equivocation, epochBegun, levelRaised, membersChanged, startingAgain, declaredDead, closesClients,
		refusedAsLate,
		lateFeeder, slowFeeder,
	}
	for _, line := range append(watched, divergence...) {
		if !strings.Contains(source.String(), `"`+line) {
			t.Errorf("no node logs %q", line)
		}
	}
}

func (n *nodeLog) Write(p []byte) (int, error) {
	if n.alive.Err() != nil {
		return len(p), nil
	}
	l, line := n.host.life, strings.TrimSpace(string(p))
	l.logf("    %s %s", n.host, line)
	if strings.Contains(line, startingAgain) {
		n.host.restarts.note()
		n.host.tryLogins(n.alive)
	}
	if strings.Contains(line, declaredDead) || strings.Contains(line, closesClients) {
		n.host.dismissals.note()
	}
	if _, fields, _ := strings.Cut(line, " client_id="); strings.Contains(line, refusedAsLate) {
		id, _, _ := strings.Cut(fields, " ")
		n.host.lateRefusals.Store(id, time.Now())
	}

	mayDiffer := n.host.follows && l.rewinding.Load()
	for _, text := range divergence {
		if strings.Contains(line, text) && !mayDiffer {
			l.errorf("%s has logged: %s", n.host, line)
		}
	}
	if strings.Contains(line, levelRaised) && !strings.Contains(line, raisedTo) {
		l.errorf("watchRise would miss this line: %s", line)
	}
	mayBeAhead := n.host.follows && l.rewound.Load()
	if strings.Contains(line, equivocation) && !mayBeAhead {
		_, field, _ := strings.Cut(line, " member=")
		if member, err := strconv.Atoi(field); err != nil || !l.mayFork(member) {
			l.errorf("%s has logged: %s", n.host, line)
		}
	}
	if _, fields, _ := strings.Cut(line, " epoch="); strings.Contains(line, epochBegun) {
		number, start, _ := strings.Cut(fields, " ")
		if first, _ := l.epochs.LoadOrStore(number, start); first != start || start == "" {
			l.errorf("%s begins epoch %s at %s, another node at %s", n.host, number, start, first)
		}
	}
	return len(p), nil
}

// logged returns a channel that is closed when a line with this text is next logged.
func (l *life) logged(text string) <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.awaited[text] == nil {
		l.awaited[text] = make(chan struct{})
	}
	return l.awaited[text]
}
