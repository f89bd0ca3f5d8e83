package client

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/pace"
)

const (
	// From the second refusal in a row, a login pauses. The pause doubles, so a server sees at most
	// 7 refusals in the first minute, and then 2 a minute.
	shortestLoginPause = time.Second
	longestLoginPause  = 30 * time.Second

	// loginPatience limits the wait for another connection's login. A server bans for silence too.
	loginPatience = 2 * time.Second
)

// Logins keeps the connections of one client from getting its host banned by repeating a login that
// a server refuses. One connection tries the login while the others wait for the answer. During the
// pause after a refusal, they get that refusal without sending CONNECT.
//
// A password that is refused twice in a row is stale, and a new one ends the pause. A function that
// makes a new one each time has no stale password, so its refusals keep their pauses.
//
// The zero value is ready for use by several goroutines.
type Logins struct {
	mu  sync.Mutex
	all map[loginKey]*login // those that are being tried or were refused; guarded by mu
}

// loginKey tells apart the logins that may get different answers.
type loginKey struct {
	server   string
	clientID string // "" for all random ones
	hasWill  bool
}

// login is what a client knows of a server's answers to one login. It is guarded by Logins.mu.
type login struct {
	attempt  chan struct{} // closed when the attempt under way has ended; nil if there is none
	accepted bool

	refusal     error  // the latest, or nil
	password    string // that of the latest refusal
	stale       bool   // the refusal before it had the same password
	pausedUntil time.Time
	pauses      pace.Backoff
}

// isOffence reports whether a server has refused a login in a way that counts towards a ban.
func isOffence(err error) bool {
	refused, ok := errors.AsType[*RefusedError](err)
	if !ok || refused.Trust != "" {
		return false
	}
	return refused.Code == mqtt.BadUserNameOrPassword || refused.Code == mqtt.NotAuthorized
}

// enter returns an error if a connection must not send its CONNECT. Otherwise the caller must pass
// the result of its login to report. A nil Logins allows everything.
func (l *Logins) enter(ctx context.Context, key loginKey, password string) (report func(error), err error) {
	ignore := func(error) {}
	if l == nil {
		return ignore, nil
	}

	waiting, cancel := context.WithTimeout(ctx, loginPatience)
	defer cancel()

	l.mu.Lock()
	defer l.mu.Unlock()
	known := l.find(key)
	for known.attempt != nil && waiting.Err() == nil {
		attempt := known.attempt
		l.mu.Unlock()
		pace.Await(waiting, attempt)
		l.mu.Lock()
	}

	renewed := known.stale && password != known.password
	switch {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case known.accepted:
		return ignore, nil
	case time.Now().Before(known.pausedUntil) && !renewed:
		return nil, known.refusal
	case known.attempt != nil: // the server is slow, so its last answer counts
		return ignore, known.refusal
	}

	known.attempt = make(chan struct{})
	l.all[key] = known
	return func(err error) { l.note(key, known, password, err) }, nil
}

// find returns what is known of a login, which may be nothing. The caller holds mu.
func (l *Logins) find(key loginKey) *login {
	if known := l.all[key]; known != nil {
		return known
	}

	if l.all == nil {
		l.all = map[loginKey]*login{}
	}
	return &login{pauses: pace.Backoff{Min: shortestLoginPause, Max: longestLoginPause}}
}

// note ends an attempt with its result.
func (l *Logins) note(key loginKey, known *login, password string, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()

	close(known.attempt)
	known.attempt = nil
	known.accepted = err == nil

	if isOffence(err) {
		known.pausedUntil = time.Now()
		if known.refusal != nil {
			known.pausedUntil = time.Now().Add(known.pauses.Next())
		}
		known.stale = known.refusal != nil && password == known.password
		known.password = password
		known.refusal = err
		l.forgetUnused()
	}
	if known.accepted || known.refusal == nil {
		delete(l.all, key)
	}
}

// forgetUnused removes the refused logins that nobody tries any more. The caller holds mu.
func (l *Logins) forgetUnused() {
	maps.DeleteFunc(l.all, func(_ loginKey, known *login) bool {
		return known.attempt == nil && time.Since(known.pausedUntil) > longestLoginPause
	})
}
