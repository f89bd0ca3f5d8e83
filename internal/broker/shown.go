package broker

import (
	"strings"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/logging"
)

// secrecy says who gets an alias in place of a name. Some clients send their token or password as the user name or in the client id.
// Permissions and hooks always get the names as they came, and the API needs the client id as the key of the session.
type secrecy uint8

const (
	public     secrecy = iota
	suspect            // the name may be a credential: the log gets an alias
	credential         // it is one: operators, receipts and bridges get an alias, too
)

// noteSecrets finds out whether the names in CONNECT are credentials. The client is admitted if its login has succeeded.
func (h *handshake) noteSecrets(p *mqtt.Connect, admitted bool) {
	c, user, certified := h.client, p.Username, provenName(h.client.conn) != ""
	if admitted {
		user = c.user
	}
	// If a password or a certificate has proven the name, it is only a name. Otherwise it may be all that the client logs in with.
	proven := admitted && !h.nameIsToken && (certified || len(p.Password) >= logging.ShortestSecret)
	rate := func(name string) secrecy {
		has := func(secret string, least int) bool { return len(secret) >= least && strings.Contains(name, secret) }
		// Short secrets have no alias of their own, so users would become one.
		switch password := string(p.Password); {
		case logging.HasWebToken(name), !certified && has(password, logging.ShortestToken), h.nameIsToken && has(user, logging.ShortestToken):
			return credential
		case has(password, logging.ShortestSecret), !proven && has(p.Username, 1) && (h.nameIsToken || logging.LooksRandom(p.Username)):
			return suspect
		}
		return public
	}
	h.userSecrecy, h.idSecrecy = rate(user), rate(c.id)
}

// show returns the name, or an alias if it is at least so secret.
func (s secrecy) show(name string, least secrecy) string {
	if s >= least {
		return logging.Alias(name)
	}
	return name
}

// shownUser returns the user name, or an alias if that is a credential.
func (c *client) shownUser() string { return c.handshake.userSecrecy.show(c.user, credential) }

// logTo writes a log line about the client. All such lines go through here, since topics and errors may repeat its names.
func (c *client) logTo(log *zap.Logger, level zapcore.Level, message string, fields ...zap.Field) {
	entry := log.Check(level, message)
	if entry == nil {
		return
	}
	h := &c.handshake
	var secrets []string
	if h.idSecrecy != public {
		secrets = append(secrets, c.id)
	}
	if h.userSecrecy != public {
		secrets = append(secrets, c.user)
	}
	all := []zap.Field{
		zap.String("client_id", h.idSecrecy.show(c.id, suspect)), zap.String("user", h.userSecrecy.show(c.user, suspect)),
		zap.Stringer("remote_addr", c.conn.RemoteAddr()),
	}
	for _, f := range fields {
		all = append(all, logging.RedactField(f, secrets...))
	}
	entry.Write(all...)
}
