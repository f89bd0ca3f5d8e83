package inspect

import (
	"cmp"
	"context"
	"slices"

	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/logging"
)

// UserTimers has a user's timers, and what can still add to them.
type UserTimers struct {
	IDs         []uint64            // the earliest timer first
	Wills       []replica.OwnerView // disconnected sessions whose delayed wills will set a timer
	Connections []replica.OwnerView
}

// TimersOf finds the timers of a user, in any spelling and under its alias.
func (c *Cluster) TimersOf(ctx context.Context, user string) (UserTimers, error) {
	type timer struct {
		deadline int64
		id       uint64
	}
	var timers []timer
	var found UserTimers
	isUser := namesUser(user)

	// Sessions come first, so that a will that sets its timer during the walk is not missed.
	err := c.walk(ctx, func(m *replica.Machine, goOn func() bool) {
		for s := range m.ViewOwners {
			switch {
			case s.Connected && isUser(s.User):
				found.Connections = append(found.Connections, s)
			case s.WillSetsTimer && isUser(s.User):
				found.Wills = append(found.Wills, s)
			}
			if !goOn() {
				return
			}
		}

		for t := range m.ViewTimers {
			if isUser(t.Message.Sender.User) {
				timers = append(timers, timer{t.Deadline, t.ID})
			}
			if !goOn() {
				return
			}
		}
	}, nil)

	slices.SortFunc(timers, func(a, b timer) int { return cmp.Compare(a.deadline, b.deadline) })
	found.IDs = container.Map(timers, func(t timer) uint64 { return t.id })
	return found, err
}

// namesUser returns a function that reports whether a name in the state stands for the user.
func namesUser(user string) func(stored string) bool {
	normal := users.Normal(user)
	names := []string{normal}
	for _, name := range []string{user, normal} {
		if len(name) >= logging.ShortestToken { // shorter names all have the same alias
			names = append(names, logging.Alias(name))
		}
	}
	return func(stored string) bool { return slices.Contains(names, users.Normal(stored)) }
}
