package sources

import (
	"sync/atomic"

	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/users/passwords"
)

// fileBased is a source that decides by files on this machine. What they say holds for connected clients, too.
type fileBased interface {
	// refresh reads the files that have changed, or all if force is set, and reports whether there is new content.
	refresh(force bool) bool
	// today answers as Source.Ask, for a client whose password had the hash; nil: it needed none.
	today(l *Login, h *passwords.Hash) (*Grant, error)
}

// Account is a client that has logged in by a fileBased source. It may do what the files say now, or if the source is gone, what they said
// last. The methods are safe for concurrent use.
type Account struct {
	sources *Sources
	source  string // its name
	login   Login  // without the password
	hash    *passwords.Hash
	rights  atomic.Pointer[rights]

	mosquitto bool // the source is Mosquitto's files
}

// rights are what an Account may do.
type rights struct {
	changes uint64 // Sources.changes when the source was asked
	stands  bool
	rules   *users.Rules
}

// follow returns the grant with an Account if the source is fileBased.
func (s *Sources) follow(m *member, l *Login, g *Grant) *Grant {
	if _, ok := m.source.(fileBased); !ok {
		return g
	}
	a := &Account{
		sources: s, source: m.name, hash: g.hash,
		login: Login{ClientID: l.ClientID, User: l.User, Certified: l.Certified, Address: l.Address},
	}
	_, a.mosquitto = m.source.(*mosquittoSource)
	nothing, _ := users.NewRules(nil, false)
	a.rights.Store(&rights{changes: s.changes.Load() - 1, rules: nothing}) // the grant may come from the cache, so now will ask again
	followed := *g
	followed.Account = a
	return &followed
}

// now asks the source again if something has changed.
func (a *Account) now() *rights {
	r, changes := a.rights.Load(), a.sources.changes.Load()
	if r.changes == changes {
		return r
	}
	r = &rights{changes, r.stands, r.rules}
	for _, m := range a.sources.all() {
		if l, ok := m.source.(fileBased); ok && m.name == a.source {
			g, err := l.today(&a.login, a.hash)
			if err == nil {
				g, err = m.complete(g)
			}
			if r.stands = err == nil; r.stands {
				r.rules, _ = users.NewRules(g.Rules, !g.Closed) // complete has checked them
			}
		}
	}
	a.rights.Store(r)
	return r
}

// Stands reports whether the client could still log in.
func (a *Account) Stands() bool { return a.now().stands }

// Leave is called when the connection has ended.
func (a *Account) Leave() {}

// DropsDeniedWill reports whether the client is admitted without its will if it may not publish that. Mosquitto does so, and devices
// that were set up for it may rely on it.
func (a *Account) DropsDeniedWill() bool { return a.mosquitto }

// MayPublish is that of users.Rules.
func (a *Account) MayPublish(user, client, topic string, qos byte, retain bool) bool {
	return a.now().rules.MayPublish(user, client, topic, qos, retain)
}

// MayAddress is that of users.Rules.
func (a *Account) MayAddress(user, client, topic string, qos byte, retain bool) bool {
	return a.now().rules.MayAddress(user, client, topic, qos, retain)
}

// MayRead is that of users.Rules.
func (a *Account) MayRead(user, client, filter string, qos byte) (some, all bool) {
	return a.now().rules.MayRead(user, client, filter, qos)
}

// MayReceive is that of users.Rules.
func (a *Account) MayReceive(user, client, topic string) bool {
	return a.now().rules.MayReceive(user, client, topic)
}

// MayJoin is that of users.Rules.
func (a *Account) MayJoin(user, client, queue, filter string, qos byte) (join, create bool) {
	return a.now().rules.MayJoin(user, client, queue, filter, qos)
}

// MayTake is that of users.Rules.
func (a *Account) MayTake(user, client, queue, topic string) bool {
	return a.now().rules.MayTake(user, client, queue, topic)
}

// MayAskReceipt is that of users.Rules.
func (a *Account) MayAskReceipt(user, client, request string, qos byte) bool {
	return a.now().rules.MayAskReceipt(user, client, request, qos)
}
