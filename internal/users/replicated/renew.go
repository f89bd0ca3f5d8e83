package replicated

import (
	"bytes"
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/users"
)

const (
	maxRenewals  = 64               // that wait; more are left to the next login
	renewTimeout = 10 * time.Second // for a change to be ordered
)

// renewal is a password that was right, and whose hash is to be replaced by a better one.
type renewal struct {
	user     *user
	account  *account // that it was checked with
	password []byte
}

// renew has the hash replaced unless it is an Argon2id hash already.
func (s *Store) renew(u *user, a *account, password []byte) {
	if a.hash.Argon2id() || len(s.renewals) == cap(s.renewals) {
		return
	}
	select {
	case s.renewals <- renewal{u, a, bytes.Clone(password)}:
	default:
	}
}

// Run replaces hashes, one after the other, until ctx ends, which is not an error.
func (s *Store) Run(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case r := <-s.renewals:
			s.replace(ctx, r)
		}
	}
}

// replace replaces a hash if it is still the one that was checked. Another node may be faster.
func (s *Store) replace(ctx context.Context, r renewal) {
	if s.account(r.user) != r.account {
		return
	}
	renewed := r.account.User
	renewed.Hash = users.Hash(r.password)
	ctx, cancel := context.WithTimeout(ctx, renewTimeout)
	defer cancel()
	if err := s.put(ctx, r.user.name, &renewed, r.account.index); err != nil {
		s.config.Log.Debug("password hash not replaced", zap.String("user", r.user.name), zap.Error(err))
	}
}
