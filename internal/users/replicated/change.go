package replicated

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/users"
)

// The methods that change users return these errors, or ErrUnknown.
var (
	ErrInvalid = errors.New("invalid user")
	ErrExists  = errors.New("the cluster has a user of that name already")
	ErrChanged = errors.New("others are changing the user at the same time")
	ErrFull    = errors.New("the cluster has no space for more users")
	ErrLevel   = errors.New("see `foxmq level`") // wrapped with what needs a higher machine level
)

// Add adds a user. Like all changes, it returns when the change is in force on this node.
func (s *Store) Add(ctx context.Context, name string, u *User) error {
	err := s.put(ctx, name, u, 0)
	if errors.Is(err, ErrChanged) {
		return ErrExists
	}
	return err
}

// changeTries is how often Change starts over because of a concurrent change.
const changeTries = 10

// Change changes a user, or the rules of users.Everyone, whose entry need not exist yet. It may
// call the function change several times, and stops if change returns an error. The function must
// replace the User's slices, not write into them.
func (s *Store) Change(ctx context.Context, name string, change func(*User) error) error {
	return s.update(ctx, name, name == users.Everyone, change)
}

// Set is like Change, but adds the user if necessary.
func (s *Store) Set(ctx context.Context, name string, change func(*User) error) error {
	return s.update(ctx, name, true, change)
}

func (s *Store) update(ctx context.Context, name string, create bool, change func(*User) error) error {
	for range changeTries {
		var u User
		var a *account
		index := uint64(0)
		if known := s.find(name); known != nil {
			a = s.account(known)
			if a == nil {
				return fmt.Errorf("%w: this program cannot read the user's stored data; a newer release may be able to",
					ErrInvalid)
			}
			u, index = a.User, a.index
		} else if !create {
			return ErrUnknown
		}
		if err := change(&u); err != nil {
			return err
		}
		u.Earlier = s.earlierAuthors(a, &u)
		if err := s.put(ctx, name, &u, index); !errors.Is(err, ErrChanged) && !errors.Is(err, ErrUnknown) {
			return err
		}
	}
	return ErrChanged
}

// put stores a user, provided that the user's last change has the given stream index. The index 0
// means that the user must not exist.
func (s *Store) put(ctx context.Context, name string, u *User, index uint64) error {
	if err := users.CheckName(name); err != nil && name != users.Everyone {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	a, err := newAccount(u)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if err := s.checkLevel(a); err != nil {
		return err
	}

	value, err := json.Marshal(u)
	if err != nil {
		return err
	}

	err = s.submit(ctx, &command.Put{Key: Space + users.Normal(name), Value: value, If: index})
	if err == nil {
		s.warnOfRules(name, u)
	}
	return err
}

// checkLevel refuses a user that an older program cannot read, and whose logins it would refuse.
func (s *Store) checkLevel(a *account) error {
	const format = "%s for a user of the cluster needs machine level %d; %w"
	namesFirst := slices.ContainsFunc(a.Rules, func(r users.Rule) bool { return r.First })

	switch {
	case a.hash != nil && a.hash.SCRAM != nil && s.config.Level() < level.SCRAM:
		return fmt.Errorf(format, "SCRAM", level.SCRAM, ErrLevel)
	case namesFirst && s.config.Level() < level.BidRules:
		return fmt.Errorf(format, `the action "first"`, level.BidRules, ErrLevel)
	}
	return nil
}

// Ineffective returns the first of a user's rules that have no effect on this node.
func (s *Store) Ineffective(u *User) []users.Ineffective {
	if u.Superuser && len(u.Rules) > 0 {
		return []users.Ineffective{{Filter: u.Rules[0].Filter, Why: "no rule applies to a superuser"}}
	}

	found := users.FindIneffective(u.Rules, s.config.Topics)
	return append(found, users.FindUnreadBids(u.Rules, s.config.Open())...)
}

// LeavesDollarTopicsOpen is users.LeavesDollarTopicsOpen for a user's own rules.
func (s *Store) LeavesDollarTopicsOpen(u *User) bool {
	return !u.Superuser && users.LeavesDollarTopicsOpen(u.Rules, s.config.Open())
}

func (s *Store) warnOfRules(name string, u *User) {
	for _, rule := range s.Ineffective(u) {
		if s.warned.Allow(rule.String()) {
			s.config.Log.Warn(rule.LogLine(), zap.String("user", name), zap.String("filter", rule.Filter))
		}
	}
}

func (s *Store) submit(ctx context.Context, cmd *command.Put) error {
	switch {
	case len(cmd.Key) > command.MaxEntryKey:
		return fmt.Errorf("%w: a user of the cluster has a name of at most %d bytes",
			ErrInvalid, command.MaxEntryKey-len(Space))
	case len(cmd.Value) > command.MaxEntryValue:
		return fmt.Errorf("%w: the user has too many rules: %d bytes, and at most %d fit",
			ErrInvalid, len(cmd.Value), command.MaxEntryValue)
	}
	outcome, err := s.config.Put(ctx, cmd)
	if err != nil {
		return err
	}
	switch outcome {
	case effect.Applied:
		return nil
	case effect.Stale:
		return ErrChanged
	case effect.Full:
		return ErrFull
	default: // also if the name is invalid
		return ErrUnknown
	}
}
