package broker

import (
	"cmp"
	"context"
	"errors"
	"net"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/users"
)

// Login is a successful login. Its methods may be called from any goroutine and must not block.
type Login interface {
	// Stands reports whether the login is still valid.
	Stands() bool
	// Leave is called when the connection has ended.
	Leave()
}

// A login may wait loginTimeouts times Config.ConnectTimeout for its password check, two minutes by
// default. Refusing the client sooner would not reduce the load, since it would reconnect and the
// broker would have to repeat the handshake.
const loginTimeouts = 12

// logIn authenticates the client. The hooks of the embedding program are asked first, and then
// Config.Logins.
func (h *handshake) logIn(p *mqtt.Connect) error {
	c := h.client
	if c.program != nil {
		c.user = c.broker.programUser()
		return nil
	}
	proven, config := provenName(c.conn), &c.broker.config
	h.claimed = new(cmp.Or(proven, p.Username))
	if *h.claimed != "" && c.isBarred(*h.claimed) {
		return errBarred // before the password is checked, so that nobody can guess it from where the user is denied
	}
	if p.AuthMethod != "" {
		return h.logInByMethod(p, proven)
	}

	if hook := config.Hooks.Authenticate; hook != nil {
		g, err := c.callLoginHook(hook, config.Hooks.Timeout, c.attempt(p, proven))
		if !errors.Is(err, ErrPass) {
			return h.applyGrant(p, g, err)
		}
	}

	stop := c.source.WatchHangUp(func() { c.close(cause.Left) })
	a := c.attempt(p, proven)
	g, err := c.askLogins(a)
	h.trusted = a.Trusted
	err = h.applyGrant(p, g, err)

	// This call is not deferred: if a hook gets stuck, another goroutine cleans up, and this one
	// must not touch c.source again.
	stop()
	return err
}

// askLogins calls Logins.Authenticate, with enough time for both of its waits.
func (c *client) askLogins(a *Attempt) (*Grant, error) {
	return c.callLoginHook(c.broker.config.Logins.Authenticate, 2*a.Patience, a)
}

var errBarred = cause.Barred.Err("denied by an access rule in users.toml, or by a revocation list")

// isBarred reports whether Logins.Access keeps the client out as this user, or as the one that it
// claimed to be.
func (c *client) isBarred(user string) bool {
	denied, trusted := c.broker.config.Logins.Access(c.conn, user, c.id, c.origin())
	needsTrust := c.handshake.trusted && (user != "" || !c.broker.config.Logins.AllowsAnonymous())
	claimed := c.handshake.claimed
	return c.program == nil &&
		(denied || needsTrust && !trusted || *claimed != "" && *claimed != user && c.isBarred(*claimed))
}

// provenName returns the name in the client's certificate, "" if there is none.
func provenName(conn net.Conn) string {
	if named, ok := conn.(interface{ ClientName() string }); ok {
		return named.ClientName()
	}
	return ""
}

// ErrPass is returned by a hook to leave the decision about a login to Config.Logins.
var ErrPass = errors.New("the login is left to the next source of users")

// Attempt describes an attempt to log in.
type Attempt struct {
	ClientInfo        // ClientInfo.User is the name in the client's certificate, or else the one in CONNECT
	Certified  bool   // User comes from a client certificate
	Password   []byte // read-only
	Listener   string // the name of the client's listener; may be ""

	// Patience is how long one wait of Logins.Authenticate, or a step of SCRAM, may take.
	Patience time.Duration
	// Trusted is set by Logins.Authenticate if an access rule lets the client in without a password.
	// The broker disconnects the client when that rule no longer applies.
	Trusted bool

	// The other fields are for a login with an authentication method, all of whose steps get the
	// same Attempt.
	Method string
	Data   []byte // the client's latest Authentication Data
	Reply  []byte // set by the method: the Authentication Data of the answer
	State  any    // the method's own
}

// Origin returns where the client has come from.
func (a *Attempt) Origin() users.Origin {
	return users.Origin{Address: a.Address, Listener: a.Listener}
}

// Grant describes what a client may do after its login. It applies until the connection ends, or
// the client authenticates again.
type Grant struct {
	User string // replaces Attempt.User; "" keeps it
	// Anonymous means that the client has no user, whatever name it has sent.
	Anonymous bool
	// NameIsToken means that the client sent a secret token as its user name, so the name must not
	// be shown.
	NameIsToken bool
	// Rules are the client's permissions. If Open is set, any action that no rule matches is
	// allowed; see users.NewRules. If neither field is set, Logins.Permissions decides.
	Rules []users.Rule
	Open  bool
	// ByClientID means that a hook or user source may give this login other rules under another client id.
	ByClientID bool
	// Account replaces Rules for a client whose permissions may change while it is connected; nil
	// for others.
	Account Account
	// Ceilings returns the rules that limit the permissions now, wherever those come from. It may be nil.
	Ceilings func() []*users.Rules
	// Login makes a grant without an Account revocable. It may be nil.
	Login Login
	// Limits replace the user's limits from this login on. For a field that is zero, the limit in
	// Config applies.
	Limits UserLimits
	// Expires is when the client is disconnected (0xA0); zero means never.
	Expires time.Time
}

// Account is a login that may be revoked, and whose permissions may change. Call
// Broker.UsersChanged after a change.
type Account interface {
	Login
	Authorizer
}

// connectRefusals are the reason codes that Hooks.Authenticate may refuse with.
var connectRefusals = map[mqtt.ReasonCode]bool{
	mqtt.UnspecifiedError:       true,
	mqtt.BadUserNameOrPassword:  true,
	mqtt.NotAuthorized:          true,
	mqtt.ServerUnavailable:      true,
	mqtt.ServerBusy:             true,
	mqtt.Banned:                 true,
	mqtt.QuotaExceeded:          true,
	mqtt.ConnectionRateExceeded: true,
}

// attempt describes a login for the hooks. The argument proven is the name in the client's
// certificate, or "".
func (c *client) attempt(p *mqtt.Connect, proven string) *Attempt {
	return &Attempt{
		ClientInfo: ClientInfo{
			ID:      c.id,
			User:    cmp.Or(proven, p.Username),
			Address: c.address,
			Version: byte(c.version),
		},
		Certified: proven != "",
		Password:  p.Password,
		Listener:  c.listener.name,
		Patience:  loginTimeouts * c.broker.config.ConnectTimeout,
	}
}

// callLoginHook calls a login hook, and returns its grant with User and Login filled in. The error
// is ErrPass if the hook is nil or leaves the decision to the next source of logins.
func (c *client) callLoginHook(
	hook func(context.Context, *Attempt) (*Grant, error), timeout time.Duration, a *Attempt,
) (*Grant, error) {
	if hook == nil {
		return nil, ErrPass
	}
	parent := c.ctx
	if !c.served {
		parent = c.handshake.ctx
	}
	var grant *Grant
	err := c.broker.calls.NewCall(parent, timeout, c, &c.source,
		c.number).RunBlocking(func(ctx context.Context) (err error) {
		grant, err = hook(ctx, a)
		return err
	})
	var refusal *mqtt.Error
	switch {
	case err == nil:
		g := *cmp.Or(grant, &Grant{})
		if !g.Anonymous {
			g.User = cmp.Or(g.User, a.User)
		}
		g.Login = cmp.Or[Login](g.Account, g.Login)
		return &g, nil
	case errors.Is(err, ErrPass), errors.Is(err, ErrContinue), errors.Is(err, errHook):
		return nil, err
	case errors.Is(err, ErrAnonymous):
		c.broker.counters.BadLogins.Add(1)
		return nil, cause.Anonymous.Err("")
	case errors.Is(err, ErrBusy):
		return nil, cause.LoginUnavailable.ErrWithCode(mqtt.QuotaExceeded, "")
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return nil, cause.LoginUnavailable.Err("")
	case errors.As(err, &refusal) && connectRefusals[refusal.Code]:
	default:
		c.broker.counters.BadLogins.Add(1)
		return nil, cause.BadLogin.Err("")
	}
	if offences[refusal.Code] {
		c.broker.counters.BadLogins.Add(1)
	}
	return nil, causeOfLoginRefusal(refusal.Code).Wrap(refusal)
}

// applyGrant applies the result of callLoginHook to a client that is connecting.
func (h *handshake) applyGrant(p *mqtt.Connect, g *Grant, err error) error {
	if err != nil {
		return err
	}
	c := h.client
	c.user = g.User
	h.nameIsToken = g.NameIsToken
	h.granted = g.Limits
	c.expireAt(g.Expires)
	c.first, err = c.standingOf(g)

	if err == nil && len(g.Rules) > 0 {
		h.noteSecrets(p, true) // the grant may say that the log must hide the name
		c.warnOfRules(g)
	}
	return err
}

// standing is a client's login with its permissions.
type standing struct {
	login  Login // nil if the login cannot be revoked, such as one by a hook without an Account
	rights Authorizer
	will   *permittedWill // only in client.first; nil if no will has to be checked again

	byClientID bool // copied from Grant.ByClientID
}

func (s *standing) revoked() bool { return s.login != nil && !s.login.Stands() }

// standing returns the client's latest login.
func (c *client) standing() *standing {
	if c.exchange == nil {
		return &c.first
	}
	return cmp.Or(c.exchange.renewed.Load(), &c.first)
}

func (c *client) standingOf(g *Grant) (s standing, err error) {
	s = standing{login: g.Login, rights: cmp.Or[Authorizer](g.Account, c.broker.config.Logins.Permissions())}
	s.byClientID = g.ByClientID
	if g.Account == nil && (g.Rules != nil || g.Open) {
		s.rights, err = users.NewRules(g.Rules, g.Open)
		if err != nil {
			c.logTo(c.broker.config.Log, zap.ErrorLevel, "hook granted invalid rules; client refused", zap.Error(err))
			return s, errHook
		}
	}

	if own, ceilings := s.rights, g.Ceilings; ceilings != nil {
		within := func() (users.Rights, *users.Rules) { return users.Within(own, ceilings()) }
		s.rights = &capped{Capped: within, own: own}
	}
	return s, nil
}

// capped has the rights of a client with Grant.Ceilings.
type capped struct {
	users.Capped
	own Authorizer
}

// ownRights returns the rights without their ceilings.
func (s *standing) ownRights() Authorizer {
	if c, ok := s.rights.(*capped); ok {
		return c.own
	}
	return s.rights
}

// expireAt sets when the client's login expires; zero means never.
func (c *client) expireAt(at time.Time) {
	if c.expires != nil {
		c.expires.Stop()
	}
	if !at.IsZero() {
		c.expires = time.AfterFunc(time.Until(at), func() { c.expel(cause.LoginExpired) })
	}
}

// expel disconnects a client whose login or permission is no longer valid.
func (c *client) expel(why *cause.Cause) {
	if c.close(why) {
		c.broker.counters.Expelled.Add(1)
	}
}
