package broker

import (
	"bytes"
	"errors"
	"math"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// The built-in methods of MQTT 5's enhanced authentication. The second name is that of Azure
// Event Grid.
const (
	MethodSCRAM = "SCRAM-SHA-256"
	methodJWT   = "OAUTH2-JWT"
)

// maxAuthSteps limits the packets that a client may send for one login.
const maxAuthSteps = 16

// ErrContinue is returned by Hooks.Auth and Logins.SCRAM to send Attempt.Reply as a challenge, and
// be called again with the answer.
var ErrContinue = errors.New("the login needs another step")

var (
	errAuthOutOfTurn = cause.Protocol.Err("the packet does not fit this step of the authentication")
	errAuthSteps     = cause.Protocol.Err("the authentication has too many steps")
	errAuthMethod    = cause.AuthMethod.Err("")
	errOtherUser     = cause.BadLogin.ErrWithCode(mqtt.NotAuthorized,
		"the login names another user than the certificate or the first login")
)

// exchange is the state of a client whose CONNECT has named an authentication method. Only the
// reader uses it, except for renewed.
type exchange struct {
	method  string
	name    string   // the user name in CONNECT, which a token may have replaced
	attempt *Attempt // the login in progress, or nil
	steps   int
	rate    pace.Meter               // of renewals
	renewed atomic.Pointer[standing] // replaces client.first; nil until the client has authenticated again
}

// logInByMethod exchanges AUTH packets with the client until the login is decided. CONNACK carries
// the last reply.
func (h *handshake) logInByMethod(p *mqtt.Connect, proven string) error {
	// No method checks the password of CONNECT.
	c, a := h.client, h.client.attempt(&mqtt.Connect{Username: p.Username}, "")
	c.exchange = &exchange{method: p.AuthMethod, name: p.Username, attempt: a}
	for data := p.AuthData; ; {
		stop := c.source.WatchHangUp(func() { c.close(cause.Left) })
		g, err := c.authStep(data)
		stop()

		// The log names the user and hides the password.
		p.Username = a.User
		if a.Password != nil {
			p.Password = a.Password
		}
		if !errors.Is(err, ErrContinue) {
			err = h.applyGrant(p, g, err)
			if err == nil && proven != "" && users.Normal(proven) != users.Normal(c.user) {
				return errOtherUser
			}
			return err
		}
		c.broker.conns.markEvictable(c, c.since+int64(evictAfter))
		c.source.SetIdleTimeout(c.broker.config.ConnectTimeout) // WatchHangUp has cleared the deadline
		packet, err := c.source.Next()
		if err != nil {
			return err
		}
		c.broker.mosquitto.countReceived(packet)
		c.broker.conns.unmarkEvictable(c)
		switch answer, ok := packet.(*mqtt.Auth); {
		case packet.Type() == mqtt.TypeDisconnect:
			return errDisconnect
		case !ok || answer.Code != mqtt.ContinueAuthentication: // [MQTT-4.12.0-3]
			return errAuthOutOfTurn
		case answer.AuthMethod != p.AuthMethod: // [MQTT-4.12.0-5]
			return errAuthMethod
		default:
			data = answer.AuthData
		}
	}
}

// authStep passes the client's data to the method. If the error is ErrContinue, it has sent a
// challenge [MQTT-4.12.0-2].
func (c *client) authStep(data []byte) (*Grant, error) {
	x, a := c.exchange, c.exchange.attempt
	x.steps++
	if x.steps > maxAuthSteps {
		return nil, errAuthSteps
	}
	a.Method = x.method
	a.Data = bytes.Clone(data)
	a.Reply = nil
	g, err := c.callMethod(a)
	switch {
	case len(a.Reply) > math.MaxUint16:
		return nil, c.invalidHookResult("auth", "reply")
	case !errors.Is(err, ErrContinue):
	case a.User != "" && c.isBarred(a.User): // before the proof is checked, as for a password
		return nil, errBarred
	case !c.served && c.input.packet > 0:
		// A long CONNECT would stay in memory, but no longer count once the next packet is read.
		return nil, benignError{cause.PacketTooLarge.Err("a packet before a challenge may have 64 KiB")}
	case !c.outbox.queueControl(&mqtt.Auth{Code: mqtt.ContinueAuthentication, AuthMethod: x.method, AuthData: a.Reply},
		true):
		return nil, benignError{cause.AnswerTooLarge.Err("")}
	}
	return g, err
}

// callMethod runs a step of the program's method, or of a built-in one. Hooks.Authenticate decides
// about the latter, too: a program may rely on it to keep clients out.
func (c *client) callMethod(a *Attempt) (*Grant, error) {
	config := &c.broker.config
	hooks := &config.Hooks
	g, err := c.callLoginHook(hooks.Auth, hooks.Timeout, a)
	switch {
	case !errors.Is(err, ErrPass):
		return g, err
	case a.Method == methodJWT:
		a.User, a.Password = c.exchange.name, a.Data // a new token is checked just as the first one was
		g, err = c.callLoginHook(hooks.Authenticate, hooks.Timeout, a)
		if errors.Is(err, ErrPass) {
			return c.askLogins(a)
		}
		return g, err
	case a.Method == MethodSCRAM:
		g, err = c.callLoginHook(config.Logins.SCRAM, a.Patience, a)
		if err != nil {
			return nil, err
		}
		return c.confirmProof(g, a)
	}
	return nil, errAuthMethod // [MQTT-4.12.0-1]
}

// confirmProof passes a login that SCRAM has proven to Hooks.Authenticate. The hook relies on the
// proof, so its grant ends when the user is removed or gets another password.
func (c *client) confirmProof(proven *Grant, a *Attempt) (*Grant, error) {
	hooks := &c.broker.config.Hooks
	g, err := c.callLoginHook(hooks.Authenticate, hooks.Timeout, a)
	switch {
	case errors.Is(err, ErrPass):
		return proven, nil
	case err != nil:
		proven.Login.Leave()
		return nil, err
	case g.Rules == nil && !g.Open && g.User == proven.User:
		g.Account = proven.Account
	}
	g.Login = proven.Login
	return g, nil
}

// onAuth handles a step of a connected client's new login. The old login applies meanwhile; a
// failure ends the connection [MQTT-4.12.1-2].
func (c *client) onAuth(p *mqtt.Auth) error {
	x := c.exchange
	switch {
	case x == nil, p.Code == mqtt.Success, (p.Code == mqtt.ReAuthenticate) != (x.attempt == nil):
		return errAuthOutOfTurn
	case p.AuthMethod != x.method: // [MQTT-4.12.1-1]
		return errAuthMethod
	case x.attempt == nil:
		const burst, gap = 10, time.Second // renewals are paced, since each may ask a user source
		if wait := x.rate.Spend(c.broker.elapsed(), gap) - burst*gap; wait > 0 {
			c.source.Pause()
			if !pace.Sleep(c.ctx, wait) {
				return errClosing
			}
		}
		x.attempt, x.steps = c.attempt(&mqtt.Connect{Username: c.user}, ""), 0
	}
	g, err := c.authStep(p.AuthData)
	if errors.Is(err, ErrContinue) {
		return nil
	}
	if err == nil {
		err = c.renew(g)
	}
	if err != nil {
		c.logRefusal("re-authentication refused", zap.Error(err))

		// DISCONNECT lacks most of CONNACK's codes.
		code := mqtt.ServerBusy
		if refusal, ok := errors.AsType[*mqtt.Error](err); c.isOffence(err) || ok && refusal.Code == mqtt.Banned {
			code = mqtt.NotAuthorized
		}
		if c.closeForError(err, code) {
			c.broker.counters.Expelled.Add(1)
		}
		return err
	}
	done := &mqtt.Auth{AuthMethod: x.method, AuthData: x.attempt.Reply}
	x.attempt = nil
	return c.reply(done)
}

// renew replaces the permissions and the expiry of a connected client.
func (c *client) renew(g *Grant) error {
	unused := g.Login
	defer func() {
		if unused != nil {
			unused.Leave()
		}
	}()
	if users.Normal(g.User) != users.Normal(c.user) {
		return errOtherUser
	}
	next, err := c.standingOf(g)
	if err != nil {
		return err
	}
	c.warnOfRules(g)
	unused = c.standing().login
	c.checkDeliveries.Store(true)
	c.exchange.renewed.Store(&next)
	c.expireAt(g.Expires)
	c.recheckLogin()
	c.source.Pause()
	c.recheckSubscriptions()
	return nil
}
