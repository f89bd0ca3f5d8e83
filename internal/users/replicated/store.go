// Package replicated manages the users that operators add to the whole cluster.
//
// Each user is a key and a value in the replicated state, so all nodes have the same users at the
// same stream index. A password is hashed before it is sent to other nodes.
//
// # Concurrency
//
// A Store's methods may be called from any goroutine, but Changed from only one. Changed never
// waits for a command to be ordered.
package replicated

import (
	"cmp"
	"context"
	"net/netip"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/passwords"
	"github.com/foxmq/foxmq/internal/util/logging"
)

// Space is the prefix of the users' keys in the replicated state.
const Space = command.UserSpace

// Config configures a Store.
type Config struct {
	Passwords Passwords
	// Put submits a change to the cluster. It returns the outcome after Store.Changed has been
	// called for that change.
	Put    func(ctx context.Context, cmd *command.Put) (effect.Outcome, error)
	Open   func() bool            // reports whether an action that no rule matches is allowed; nil: no
	Level  func() uint64          // returns the machine level; nil: level.Highest
	Local  func(name string) bool // reports whether users.toml has a user; nil: it has none
	Topics topic.Settings         // for warnings about rules without effect
	Log    *zap.Logger

	// MayPut reports whether this node may change users, and so renews hashes; nil: it may.
	MayPut func() bool
}

// Passwords checks passwords. users.Store implements it.
type Passwords interface {
	Check(
		ctx context.Context, from netip.Addr, user string, h *passwords.Hash, known bool, password []byte,
	) (leave func(), err error)
}

// Store has the users of the cluster as of the last transaction that this node has applied.
type Store struct {
	config   Config
	none     *rules               // the empty list of rules
	super    *rules               // the rules of a superuser
	everyone atomic.Pointer[user] // has the rules for users without their own; nil if there is no such entry
	logins   atomic.Int64         // the number of open logins
	renewals chan renewal
	warned   logging.Seldom // limits warnOfRules

	mu     sync.RWMutex
	byName map[string]*user // by normalized name; guarded by mu
	all    []*user          // the same users, in no order; guarded by mu

	ceilings map[string]*user      // the rules of removed users, by name; guarded by mu
	guests   map[string]*guestName // by normalized name; guarded by mu
	hidden   map[string]bool       // the names that users.toml has too; guarded by mu
}

// user is a user who exists, or has existed.
type user struct {
	name   string
	at     int                    // index in Store.all; guarded by Store.mu
	logins atomic.Int64           // the number of open logins
	record atomic.Pointer[record] // nil: the user was removed
}

// record is one version of a user. It is decoded on first use, since a cluster may have very many
// users who never connect here.
type record struct {
	entry   *effect.KeyValue
	once    sync.Once
	account *account // nil: this program cannot decode the entry
}

// New returns a Store without users.
func New(config Config) *Store {
	if config.Level == nil {
		config.Level = func() uint64 { return level.Highest }
	}
	if config.MayPut == nil {
		config.MayPut = func() bool { return true }
	}
	if config.Open == nil {
		config.Open = func() bool { return false }
	}
	if config.Local == nil {
		config.Local = func(string) bool { return false }
	}

	s := &Store{
		config:   config,
		renewals: make(chan renewal, maxRenewals),
		byName:   map[string]*user{},
		ceilings: map[string]*user{},
		guests:   map[string]*guestName{},
		hidden:   map[string]bool{},
	}
	s.none, _ = newRules(nil)                     // an empty list is always valid
	s.super, _ = newRules(users.SuperuserRules()) // these are valid
	return s
}

// Changed is called for each entry of the state, at the start and whenever it changes. It reports
// whether an open login is affected.
func (s *Store) Changed(e *effect.KeyValue) bool {
	if name, isCeiling := strings.CutPrefix(e.Key, command.CeilingSpace); isCeiling {
		s.setCeiling(name, e)
		return s.tellGuests(name)
	}
	name, isUser := strings.CutPrefix(e.Key, Space)
	if !isUser {
		return false
	}

	u, before := s.set(name, e)
	if name == users.Everyone {
		return s.logins.Load() > 0
	}

	hasGuests := s.tellGuests(name)
	return (hasGuests || u.logins.Load() > 0) && !onlyRenewed(s.read(u, before), s.account(u))
}

// onlyRenewed reports whether two versions of a user differ only in that the same password was
// hashed again.
func onlyRenewed(before, now *account) bool {
	if before == nil || now == nil {
		return false
	}
	old := before.User
	old.Hash = now.Hash
	old.Earlier = now.Earlier
	return reflect.DeepEqual(old, now.User)
}

// set stores a user's entry, or removes the user if the value is empty. It returns the user and the
// previous record.
func (s *Store) set(name string, e *effect.KeyValue) (u *user, before *record) {
	var r *record
	if len(e.Value) > 0 {
		r = &record{entry: e}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	u = s.byName[name]
	if u == nil {
		u = &user{name: name, at: len(s.all)}
		s.byName[name] = u
		s.all = append(s.all, u)
	}
	before = u.record.Swap(r)
	if r == nil {
		s.remove(u)
	}
	s.noteHidden(name)
	if name == users.Everyone {
		s.everyone.Store(s.byName[name])
	}
	return u, before
}

// remove removes a user. The caller holds mu.
func (s *Store) remove(u *user) {
	last := s.all[len(s.all)-1]
	s.all[u.at], last.at = last, u.at
	s.all[len(s.all)-1] = nil
	s.all = s.all[:len(s.all)-1]
	delete(s.byName, u.name)
}

// find returns a user, or nil.
func (s *Store) find(name string) *user {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.byName[users.Normal(name)]
}

// Knows reports whether there is a user of that name. A nil Store has none.
func (s *Store) Knows(name string) bool { return s != nil && s.find(name) != nil }

// Names returns the names of all users, in no order.
func (s *Store) Names() []string {
	s.mu.RLock()
	defer s.mu.RUnlock()

	names := make([]string, 0, len(s.all))
	for _, u := range s.all {
		if u.name != users.Everyone {
			names = append(names, u.name)
		}
	}
	return names
}

// Empty reports whether there are neither users nor ceilings.
func (s *Store) Empty() bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	onlyEveryone := len(s.all) == 1 && s.everyone.Load() != nil
	return (len(s.all) == 0 || onlyEveryone) && len(s.ceilings) == 0
}

// Limits returns the limits of a user, or of its ceiling. An unknown user has none.
func (s *Store) Limits(name string) users.Limits {
	u := cmp.Or(s.find(name), s.findCeiling(name))
	if u == nil {
		return users.Limits{}
	}
	return cmp.Or(s.account(u), &account{}).Limits
}

// account returns the current version of a user, or nil if the user was removed or the entry cannot
// be decoded.
func (s *Store) account(u *user) *account { return s.read(u, u.record.Load()) }

// read decodes a version of a user. It returns nil for an entry that cannot be decoded, and logs
// that once.
func (s *Store) read(u *user, r *record) *account {
	if r == nil {
		return nil
	}
	r.once.Do(func() {
		var err error
		r.account, err = readAccount(r.entry)
		if err != nil {
			s.config.Log.Error(
				"user of the cluster is not understood and may do nothing; an older program may be the cause",
				zap.String("user", u.name), zap.Error(err))
		}
	})
	return r.account
}
