package replicated

import (
	"cmp"
	"context"
	"errors"
	"net/netip"

	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/passwords"
)

// ErrUnknown means that the cluster has no such user.
var ErrUnknown = errors.New("the cluster has no such user")

// Login is a successful login for one connection. It follows the changes of its user.
type Login struct {
	store    *Store
	user     *user
	password uint64 // User.Password that was checked
	leave    func() // of Passwords; nil if a certificate has replaced the password
}

// Certified logs a user in whom a certificate has proven. The error is ErrUnknown if there is none.
func (s *Store) Certified(name string) (*Login, error) {
	u := s.find(name)
	if u == nil || name == users.Everyone {
		return nil, ErrUnknown
	}
	return s.open(Login{user: u}), nil
}

// Authenticate checks a user's password. The error is ErrUnknown, or one of Config.Passwords.
func (s *Store) Authenticate(ctx context.Context, from netip.Addr, name string, password []byte) (*Login, error) {
	u := s.find(name)
	if u == nil || name == users.Everyone {
		return nil, ErrUnknown
	}
	a := s.account(u)
	var h *passwords.Hash
	if a != nil {
		h = a.hash
	}
	leave, err := s.config.Passwords.Check(ctx, from, u.name, h, h != nil, password)
	if err != nil {
		return nil, err
	}
	s.renew(u, a, password)
	return s.open(Login{user: u, password: a.Password, leave: leave}), nil
}

// open counts a login.
func (s *Store) open(l Login) *Login {
	l.store = s
	s.logins.Add(1)
	l.user.logins.Add(1)
	return &l
}

// Leave ends the login's connection. If the user soon logs in again, that is quick.
func (l *Login) Leave() {
	l.user.logins.Add(-1)
	l.store.logins.Add(-1)
	if l.leave != nil && l.Stands() {
		l.leave()
	}
}

// Stands reports whether the user still exists, and has the password that was checked.
func (l *Login) Stands() bool {
	a := l.store.account(l.user)
	return a != nil && (l.leave == nil || a.Password == l.password)
}

// rules returns the rules that hold now.
func (l *Login) rules() *users.Rules {
	s := l.store
	a := s.account(l.user)
	if a != nil && !a.Superuser && a.rules == nil {
		if everyone := s.everyone.Load(); everyone != nil {
			a = s.account(everyone)
		}
	}
	switch {
	case a == nil:
		return s.none.closed
	case a.Superuser:
		return s.none.open
	case s.config.Open():
		return cmp.Or(a.rules, s.none).open
	}
	return cmp.Or(a.rules, s.none).closed
}

// MayPublish reports whether the client may publish to the topic.
func (l *Login) MayPublish(user, client, topic string, qos byte, retain bool) bool {
	return l.rules().MayPublish(user, client, topic, qos, retain)
}

// MayAddress is that of users.Rules.
func (l *Login) MayAddress(user, client, topic string, qos byte, retain bool) bool {
	if a := l.store.account(l.user); a != nil && a.Superuser {
		return true
	}
	return l.rules().MayAddress(user, client, topic, qos, retain)
}

// MayRead reports whether the client may read some, or all, of the topics that a filter matches, which is without
// $share/group/.
func (l *Login) MayRead(user, client, filter string, qos byte) (some, all bool) {
	return l.rules().MayRead(user, client, filter, qos)
}

// MayReceive reports whether the client may be sent a message on the topic.
func (l *Login) MayReceive(user, client, topic string) bool {
	return l.rules().MayReceive(user, client, topic)
}
