package broker

import (
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"syscall"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/listener/repeats"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/logging"
	"github.com/foxmq/foxmq/internal/util/socket"
)

// secrecy determines where a name is replaced by an alias (a pseudonym), because some clients send
// their token or password as the user name or in the client id. Permissions and hooks always get
// the real names. The admin API shows the real client id, which identifies a session.
type secrecy uint8

const (
	public     secrecy = iota
	suspect            // the name may be a credential: the log gets an alias
	credential         // the name is a credential: operators, receipts and bridges get an alias, too
)

// noteSecrets finds out whether the user name and the client id contain credentials. The argument
// admitted is true after a successful login.
func (h *handshake) noteSecrets(p *mqtt.Connect, admitted bool) {
	c, user, certified := h.client, p.Username, provenName(h.client.conn) != ""
	if admitted {
		user = c.user
	}
	// A name that has logged in with a long password or a certificate is not a secret. Otherwise it
	// may be the client's only credential.
	proven := admitted && !h.nameIsToken && (certified || len(p.Password) >= logging.ShortestSecret)
	// An ignored password is no credential. Otherwise a user could choose to get an alias, for
	// which its quotas do not count.
	ignored := certified || c.exchange != nil && c.exchange.attempt.Password == nil
	rate := func(name string) secrecy {
		has := func(secret string, least int) bool {
			return len(secret) >= least && strings.Contains(users.Normal(name), users.Normal(secret))
		}
		// All short secrets get the same alias. If they counted as credentials, different users
		// would look like one user.
		switch password := string(p.Password); {
		case logging.HasWebToken(name), !ignored && has(password, logging.ShortestToken),
			h.nameIsToken && has(user, logging.ShortestToken):
			return credential
		case has(password, logging.ShortestSecret),
			!proven && has(p.Username, 1) && (h.nameIsToken || logging.LooksRandom(p.Username)):
			return suspect
		}
		return public
	}
	h.userSecrecy, h.idSecrecy = rate(user), rate(c.id)
	h.password = logging.FingerprintOf(p.Password)
}

// show returns an alias for the name if the secrecy s is least or higher, and otherwise the
// name itself.
func (s secrecy) show(name string, least secrecy) string {
	if s >= least {
		return logging.Alias(name)
	}
	return name
}

// shownUser returns the name by which the cluster knows the user, or an alias if that is
// a credential.
func (c *client) shownUser() string {
	if c.handshake.normalized {
		return c.handshake.userSecrecy.show(users.Normal(c.user), credential)
	}
	return c.handshake.userSecrecy.show(c.user, credential)
}

// statusName names the client in the status, with an alias if its id may be a credential.
func (c *client) statusName() string {
	return fmt.Sprintf("client %.100q", c.handshake.idSecrecy.show(c.id, suspect))
}

// logTo writes a log line about the client, with secret names replaced. All lines about clients
// must use logTo, since topics and errors may repeat those names.
func (c *client) logTo(log *zap.Logger, level zapcore.Level, message string, fields ...zap.Field) {
	entry := log.Check(level, message)
	if entry == nil {
		return
	}
	h := &c.handshake
	secrets := c.secretNames()
	all := []zap.Field{
		zap.String("client_id", h.idSecrecy.show(c.id, suspect)),
		zap.String("user", h.userSecrecy.show(c.user, suspect)),
		zap.Stringer("remote_addr", c.conn.RemoteAddr()),
		c.listenerField(),
	}
	for _, f := range fields {
		f.String = h.password.Hide(f.String)
		all = append(all, logging.RedactField(f, secrets...))
	}
	entry.Write(all...)
}

// listenerField names the client's listener in a log line, if it has one.
func (c *client) listenerField() zap.Field {
	if c.listener.name == "" {
		return zap.Skip()
	}
	return zap.String("listener", c.listener.name)
}

// secretNames returns those of the client's names that must not be shown.
func (c *client) secretNames() (secrets []string) {
	if c.handshake.idSecrecy != public {
		secrets = append(secrets, c.id)
	}
	if c.handshake.userSecrecy != public {
		secrets = append(secrets, c.user)
	}
	return secrets
}

// logRefusal logs a refusal with the client's identity. The log has a rate limit.
func (c *client) logRefusal(what string, why zap.Field) {
	c.logTo(c.broker.refusals, zap.InfoLevel, what, why)
}

// logClose logs why the node has refused or closed the client, and the remedy.
func (c *client) logClose(end *repeats.Close, more ...zap.Field) {
	stopsWithProgram := c.program != nil && end.Cause == cause.Stopping
	if end.Cause.Class == cause.Harmless || stopsWithProgram {
		return
	}

	fields := c.broker.conns.lines.Fields(end.Cause, c.id, c.address, end.Detail)
	if fields == nil {
		return
	}

	message := "connection refused"
	if end.Admitted {
		message = "connection closed"
	}
	c.logTo(c.broker.config.Log, zap.InfoLevel, message, append(more, fields...)...)
}

// logUnnamed is logClose for a client that has not said who it is. It does without logTo, since the
// reader may be setting the client's names.
func (c *client) logUnnamed(why *cause.Cause) {
	fields := c.broker.conns.lines.Fields(why, "", c.address, "")
	if fields == nil {
		return
	}

	message := "connection refused"
	known := []zap.Field{zap.Stringer("remote_addr", c.conn.RemoteAddr()), c.listenerField()}
	switch why {
	case cause.NodeFull:
		message = "connection refused: connection limit reached"
		known = append(known, zap.Int("max_connections", c.initialLimits.MaxConnections))
	case cause.ListenerFull:
		known = append(known, zap.Int("max_connections", c.listener.most))
	case cause.Memory:
		known = append(known, zap.Error(errNoMemory))
	}
	c.broker.config.Log.Info(message, append(known, fields...)...)
}

// hasGone reports whether the client has simply closed the connection, as the health checks of load
// balancers do.
func hasGone(err error) bool {
	gone := []error{io.EOF, io.ErrUnexpectedEOF, net.ErrClosed, socket.ErrReset, syscall.EPIPE}
	return slices.ContainsFunc(gone, func(e error) bool { return errors.Is(err, e) })
}
