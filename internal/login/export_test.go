package login

import (
	"context"
	"time"

	"github.com/foxmq/foxmq/internal/broker"
)

// TimeForSources returns how long an attempt may wait for the sources.
func (l *Logins) TimeForSources(a *broker.Attempt) time.Duration {
	ctx, cancel := l.limitSources(context.Background(), a)
	defer cancel()

	deadline, _ := ctx.Deadline()
	return time.Until(deadline)
}

// CompareEntries is what Connect does about permissions.toml.
func (l *Logins) CompareEntries(dataDir string) {
	l.node.DataDir = dataDir
	l.compareEntries()
}
