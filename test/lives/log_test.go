package lives

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"time"
)

// logf adds a line to the life's log, which has the faults and the logs of all nodes in one order.
func (l *life) logf(format string, args ...any) {
	line := fmt.Sprintf(format, args...)
	l.mu.Lock()
	defer l.mu.Unlock()
	fmt.Fprintf(l.log, "%10.4f %s\n", time.Since(l.began).Seconds(), line)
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

// divergence lists what a node logs if its state differs from that of another one. Counters would not do: a restart resets them.
var divergence = []string{"members disagree about the state", "the state differs from that of the other members", "this node's state is wrong"}

const equivocation = "equivocation: member signed two events"

func (n *nodeLog) Write(p []byte) (int, error) {
	if n.alive.Err() != nil {
		return len(p), nil
	}
	l, line := n.host.life, strings.TrimSpace(string(p))
	l.logf("    %s %s", n.host, line)
	for _, text := range divergence {
		if strings.Contains(line, text) {
			l.errorf("%s has logged: %s", n.host, line)
		}
	}
	if strings.Contains(line, equivocation) && !l.mayFork.Load() {
		l.errorf("%s has logged: %s", n.host, line)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for text, logged := range l.awaited {
		if strings.Contains(line, text) {
			close(logged)
			delete(l.awaited, text)
		}
	}
	return len(p), nil
}

// logged returns a channel that is closed when a node next logs a line with this text.
func (l *life) logged(text string) <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.awaited[text] == nil {
		l.awaited[text] = make(chan struct{})
	}
	return l.awaited[text]
}
