package status

import (
	"fmt"
	"slices"

	"github.com/foxmq/foxmq/internal/admin/inspect"
)

// reportFullListeners reports the listeners that are near their own limit on connections.
func (l *check) reportFullListeners() {
	for _, listener := range l.Listeners {
		used := percent(listener.Connections, listener.MaxConnections)
		if used < nearLimit || !l.mayName() {
			continue
		}

		subject := "listener " + listener.Name
		p := l.kind.problem(l.Member, subject, fmt.Sprintf("%s of %s is %d %% used", limitConnections, subject, used))
		p.Remedy = "raise max-connections in its [[listener]] table and restart, or send clients to other nodes"
		l.found = append(l.found, p)
	}
}

// connectionLimits names the settings at which the node refuses connections. One counter has the
// refusals of all.
func (s *Status) connectionLimits() string {
	if slices.ContainsFunc(s.Listeners, func(l inspect.Listener) bool { return l.MaxConnections > 0 }) {
		return "--" + limitConnections + " or at a listener's " + limitConnections
	}
	return "--" + limitConnections
}
