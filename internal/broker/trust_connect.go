package broker

import (
	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/users"
)

// forbiddenConnect is a refusal of CONNECT whose CONNACK names trust.toml and the missing right.
type forbiddenConnect struct {
	error
	why *forbidden
}

func (e forbiddenConnect) Unwrap() error { return e.error }

// connectError returns the error that refuses a CONNECT. It is no offence: the login was right.
func (f *forbidden) connectError() error {
	code := mqtt.NotAuthorized
	if f.right == trust.KeyClients {
		code = mqtt.ClientIdentifierNotValid
	}
	return benignError{forbiddenConnect{cause.TrustConnect.ErrWithCode(code, f.reason), f}}
}

// explainIfUnnamed lets the refusal of a node that is not ready say that trust.toml lacks its name, if
// that is so. The client has not logged in, so it learns no more.
func (b *Broker) explainIfUnnamed(err error) error {
	t := b.config.Trust()
	if !t.Enforced() || t.Node(b.config.Node()).Name != "" {
		return err
	}
	return forbiddenConnect{err, &forbidden{t, trust.Unnamed.Right(), trust.Unnamed.Explain("", "")}}
}

// submittedUser returns the user in the client's CONNECT command, by which the gate judges it.
func (c *client) submittedUser() string {
	if name := c.shownUser(); len(name) <= command.MaxUser {
		return name
	}
	return ""
}

// checkTrust returns an error unless this node may serve the client's user and ID.
func (h *handshake) checkTrust() error {
	c := h.client
	if why := c.forbidsConnect(nil); why != nil {
		return c.connectRefusal(why)
	}
	return nil
}

// meetsNamesake reports whether the client ID's session is stored under another spelling of the
// user's name, which may be another user. Under rules the cluster would resume it.
func (h *handshake) meetsNamesake() bool {
	c := h.client
	user := c.submittedUser()
	if !c.broker.config.Trust().Enforced() || users.HasOneSpelling(user) {
		return false
	}

	// A session does not say what kind of login has made it. If other kinds tell spellings apart,
	// only the spelling that this client has sent is its own.
	own := user
	if h.acceptsAnySpelling() {
		if !c.broker.mayTellSpellingsApart() {
			return false
		}
		own = c.user
	}

	c.source.Pause()
	defer c.source.TakeTurn() // the hook for the will may run only in a turn

	return c.broker.ask(func(m *replica.Machine) bool {
		stored, _ := m.ViewSession(c.id)
		return stored.User != user && stored.User != own && users.Same(stored.User, user)
	})
}

func (b *Broker) mayTellSpellingsApart() bool {
	return b.config.Hooks.Authenticate != nil || b.config.Hooks.Auth != nil || b.config.Logins.ExactNames()
}

// connectRefusal records why CONNECT is forbidden, and returns the error that refuses it.
func (c *client) connectRefusal(why *forbidden) error {
	if c.hasOutdatedRole() {
		return errNewRole
	}

	c.recordForbidden(why)
	return why.connectError()
}

// forbidsConnect returns why trust.toml forbids the client's CONNECT, or nil. The will may be nil.
func (c *client) forbidsConnect(will *command.Message) *forbidden {
	t := c.broker.config.Trust()
	if !t.Enforced() {
		return nil
	}

	// The gate would take these clients for other users, whose scope may be wider.
	switch {
	case len(c.shownUser()) > command.MaxUser:
		return &forbidden{t, trust.KeyUsers, "trust.toml: the user's name is too long to match any users"}
	case c.aliasEvadesScope(t.Rules()):
		reason := "trust.toml: the user's name contains a credential, so users must list its alias " + c.shownUser()
		return &forbidden{t, trust.KeyUsers, reason}
	}

	cmd := &command.Connect{User: c.submittedUser(), ClientID: c.id, Will: will}
	switch verdict := t.MayConnect(c.broker.config.Node(), cmd); verdict {
	case trust.Allowed:
		return nil
	case trust.NoPublish:
		why := c.explainVerdict(t, verdict, will.Topic)
		why.reason += ", for its will"
		return why
	default:
		return c.explainVerdict(t, verdict, "")
	}
}

// aliasEvadesScope reports whether the cluster knows the user by an alias that misses the scope of
// its real name.
func (c *client) aliasEvadesScope(rules *trust.Rules) bool {
	if c.handshake.userSecrecy != credential {
		return false
	}

	byName := rules.For(users.Normal(c.user))
	byAlias := rules.For(c.shownUser())
	meant, isMeant := byName.Scope()
	applied, isApplied := byAlias.Scope()
	return isMeant && (!isApplied || meant < applied)
}

// idTaken returns the error for a client whose ID belongs to another user's session.
func (b *Broker) idTaken() error {
	if !b.config.Trust().Enforced() {
		return errIDBound
	}

	const reason = "trust.toml: the client id belongs to another user's session; use another id, or remove that session"
	return (&forbidden{right: trust.KeyClients, reason: reason}).connectError()
}

// isBarredBy reports whether a CONNECT must not take over a client of this node, whose own CONNECT
// may not be ordered yet.
func (b *Broker) isBarredBy(cmd *command.Connect, old *client) bool {
	switch {
	case old == nil, old.program != nil: // a program's user changes with its node's role
		return false
	case b.config.Trust().Enforced():
		return cmd.User != old.submittedUser()
	}
	return cmd.BarredBy(old.shownUser())
}
