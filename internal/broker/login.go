package broker

import (
	"context"
	"errors"
	"net"
	"net/netip"

	"github.com/foxmq/foxmq/internal/mqtt"
)

// Authenticator checks passwords.
type Authenticator interface {
	// Authenticate returns the login of the user with this password, for a client at that address, which is zero if
	// unknown. It may block until ctx ends. ErrBusy means that the password was not checked; any other error means
	// that it is wrong.
	Authenticate(ctx context.Context, from netip.Addr, user string, password []byte) (Login, error)
}

// ErrBusy is returned by an Authenticator when too many clients log in at once.
var ErrBusy = errors.New("too many clients log in at once")

// Login is a successful login. Its methods may be called from any goroutine and must not block.
type Login interface {
	// Stands reports whether the login is still valid.
	Stands() bool
	// Leave is called when the connection has ended.
	Leave()
}

// anonymous is the Login of a client without a user.
type anonymous struct{ allowed func() bool }

func (a anonymous) Stands() bool { return a.allowed() }
func (anonymous) Leave()         {}

// loginTimeouts is how many connect time-outs a login may wait for its password check: two minutes by default. Refusing sooner
// would not help, since the client would come back and cost another handshake.
const loginTimeouts = 12

// logIn authenticates the client. A client that names no user, or an empty one, is anonymous, and its password is
// ignored. One with a client certificate is the user that the certificate names, whatever CONNECT says.
func (h *handshake) logIn(p *mqtt.Connect) error {
	c := h.client
	if c.program != nil {
		return nil
	}
	proven, config := provenName(c.conn), &c.broker.config
	if err := h.askLogin(config.Hooks.Authenticate, config.Hooks.Timeout, c.attempt(p, proven)); !errors.Is(err, ErrPass) {
		return err
	}
	stop := c.source.watchHangUp(func() { c.close(0) })
	err := h.askUsers(p, proven)
	stop() // not deferred: a reader that was abandoned must not touch the source
	return err
}

// askUsers is the part of logIn that may wait for a password check.
func (h *handshake) askUsers(p *mqtt.Connect, proven string) error {
	c := h.client
	config := &c.broker.config
	patience := loginTimeouts * config.ConnectTimeout
	if err := h.askLogin(config.Accounts, patience, c.attempt(p, proven)); !errors.Is(err, ErrPass) {
		return err
	}
	if c.user = proven; c.user != "" {
		return nil
	}
	allowed := c.broker.config.AllowAnonymous
	if p.Username != "" {
		allowed = c.broker.config.IgnoreNames
	}
	if allowed() {
		c.login = anonymous{allowed}
		return nil
	}
	if p.Username == "" {
		c.broker.counters.badLogins.Add(1)
		return &mqtt.Error{Code: mqtt.NotAuthorized}
	}
	var login Login
	err := c.callBlocking(patience, func(ctx context.Context) (err error) {
		login, err = c.broker.config.Users.Authenticate(ctx, c.address, p.Username, p.Password)
		return err
	})
	switch {
	case errors.Is(err, errHook):
		return err
	case errors.Is(err, ErrBusy):
		return &mqtt.Error{Code: mqtt.QuotaExceeded}
	case err != nil:
		c.broker.counters.badLogins.Add(1)
		return &mqtt.Error{Code: mqtt.BadUserNameOrPassword}
	}
	c.user, c.login = p.Username, login
	return nil
}

// provenName returns the name in the client's certificate, "" if there is none.
func provenName(conn net.Conn) string {
	if named, ok := conn.(interface{ ClientName() string }); ok {
		return named.ClientName()
	}
	return ""
}

// addressOf returns a connection's remote address, zero if unknown.
func addressOf(conn net.Conn) netip.Addr {
	remote := conn.RemoteAddr()
	if known, ok := remote.(interface{ AddrPort() netip.AddrPort }); ok {
		return known.AddrPort().Addr().Unmap().WithZone("")
	}
	if remote == nil {
		return netip.Addr{}
	}
	parsed, err := netip.ParseAddrPort(remote.String())
	if err != nil {
		return netip.Addr{}
	}
	return parsed.Addr().Unmap().WithZone("")
}
