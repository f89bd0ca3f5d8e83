package broker

import (
	"cmp"
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/users"
)

// ErrPass is returned by Hooks.Authenticate and Config.Accounts to leave the decision to the next source of logins.
var ErrPass = errors.New("the login is for others to decide")

// Attempt describes an attempt to log in.
type Attempt struct {
	ClientInfo        // User is as named by the client or its certificate
	Certified  bool   // User comes from a client certificate
	Password   []byte // read-only
}

// Grant is what a client may do after its login. It holds until the connection ends, unless Account changes it.
type Grant struct {
	User string // replaces Attempt.User; "" keeps it
	// NameIsToken says that the user name was checked as a token, so that it must not be shown.
	NameIsToken bool
	// Rules are the client's permissions. Open allows whatever no rule matches; see users.NewRules. If neither is set,
	// Config.Permissions decides.
	Rules []users.Rule
	Open  bool
	// Account replaces Rules for a client whose permissions may change while it is connected; nil for others.
	Account Account
	// Limits replace the user's limits from this login on. Where one is zero, that of Config holds.
	Limits UserLimits
	// Expires is when the client is disconnected (0xA0); zero means never.
	Expires time.Time
}

// Account is a login that may be revoked, and whose permissions may change. Call Broker.UsersChanged after a change.
type Account interface {
	Login
	Authorizer
}

// connectRefusals are the reason codes that Hooks.Authenticate may refuse with.
var connectRefusals = map[mqtt.ReasonCode]bool{
	mqtt.UnspecifiedError: true, mqtt.BadUserNameOrPassword: true, mqtt.NotAuthorized: true, mqtt.ServerUnavailable: true,
	mqtt.ServerBusy: true, mqtt.Banned: true, mqtt.QuotaExceeded: true, mqtt.ConnectionRateExceeded: true,
}

// attempt returns what hooks are told about a login; proven is the name in the client's certificate, if any.
func (c *client) attempt(p *mqtt.Connect, proven string) *Attempt {
	return &Attempt{
		ClientInfo: ClientInfo{ID: c.id, User: cmp.Or(proven, p.Username), Address: c.address, Version: byte(c.version)},
		Certified:  proven != "", Password: p.Password,
	}
}

// askLogin calls a login hook. It returns ErrPass if the hook is nil or leaves the decision to others.
func (h *handshake) askLogin(hook func(context.Context, *Attempt) (*Grant, error), timeout time.Duration, a *Attempt) error {
	c := h.client
	if hook == nil {
		return ErrPass
	}
	var grant *Grant
	err := c.callBlocking(timeout, func(ctx context.Context) (err error) {
		grant, err = hook(ctx, a)
		return err
	})
	var refusal *mqtt.Error
	switch {
	case err == nil:
		c.user = a.User
		return h.take(grant)
	case errors.Is(err, ErrPass), errors.Is(err, errHook):
		return err
	case errors.Is(err, ErrBusy):
		return &mqtt.Error{Code: mqtt.QuotaExceeded}
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return &mqtt.Error{Code: mqtt.ServerUnavailable}
	case errors.As(err, &refusal) && connectRefusals[refusal.Code]:
	default:
		refusal = &mqtt.Error{Code: mqtt.BadUserNameOrPassword}
	}
	if offences[refusal.Code] {
		c.broker.counters.badLogins.Add(1)
	}
	return refusal
}

// take applies a grant to the client; nil changes nothing.
func (h *handshake) take(g *Grant) error {
	c := h.client
	if g == nil {
		return nil
	}
	h.nameIsToken = g.NameIsToken
	if g.User != "" {
		c.user = g.User
	}
	if g.Rules != nil || g.Open {
		rules, err := users.NewRules(g.Rules, g.Open)
		if err != nil {
			c.logTo(c.broker.config.Log, zap.ErrorLevel, "hook granted invalid rules; client refused", zap.Error(err))
			return errHook
		}
		c.may = rules
	}
	if g.Account != nil {
		c.login, c.may = g.Account, g.Account
	}
	h.granted = g.Limits
	if !g.Expires.IsZero() {
		c.expires = time.AfterFunc(time.Until(g.Expires), c.expire)
	}
	return nil
}

// expire disconnects a client whose login has expired.
func (c *client) expire() {
	if c.close(mqtt.MaximumConnectTime) {
		c.broker.counters.expelled.Add(1)
	}
}
