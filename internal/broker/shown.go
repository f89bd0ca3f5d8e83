package broker

import (
	"strings"

	"github.com/foxmq/foxmq/internal/logging"
	"github.com/foxmq/foxmq/internal/mqtt"
)

// Some clients send their token or password as the user name or in the client id. Permissions and hooks get the names as they came. The log,
// operators and receipts get an alias. Only the log hides a client id: elsewhere it is the key of the session.

// noteSecrets finds out whether the names in CONNECT are credentials. The client is admitted if its login has succeeded.
func (h *handshake) noteSecrets(p *mqtt.Connect, admitted bool) {
	c, user, least := h.client, p.Username, logging.ShortestSecret
	if admitted {
		user, least = c.user, logging.ShortestToken // a short name stays visible to operators, even if it is also the password
	}
	hasPassword := func(name string) bool { return len(p.Password) >= least && strings.Contains(name, string(p.Password)) }
	// If a password or a certificate has proven the name, it is only a name. Otherwise it may be all that the client logs in with.
	proven := admitted && (len(p.Password) > 0 || provenName(c.conn) != "")
	h.secretUser = hasPassword(user) || hasToken(user) || user == p.Username && !proven && logging.LooksRandom(user)
	h.secretID = hasPassword(c.id) || h.secretUser && strings.Contains(c.id, user)
}

func hasToken(name string) bool {
	return len(name) >= logging.ShortestToken && logging.Redact(name) != name
}

// shownUser returns the user name, or an alias if that is a credential.
func (c *client) shownUser() string {
	if c.handshake.secretUser {
		return logging.Alias(c.user)
	}
	return c.user
}

// shownID returns the client id for the log.
func (c *client) shownID() string {
	if c.handshake.secretID {
		return logging.Alias(c.id)
	}
	return c.id
}
