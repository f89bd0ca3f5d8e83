package broker

import (
	"github.com/foxmq/foxmq/internal/broker/alias"
	"github.com/foxmq/foxmq/internal/broker/session"
	"github.com/foxmq/foxmq/internal/replica/effect"
)

func (o *outbox) init(c *client) {
	o.client = c
	o.change.L = &o.mu
}

// allowAliases lets the writer use topic aliases. Call it before admit.
func (o *outbox) allowAliases(most int) { o.aliases = &alias.Table{Max: most} }

// delayConnack has the writer wait for a confirmation, unless that is nil. Call it before admit.
func (o *outbox) delayConnack(confirmed <-chan struct{}) {
	c := o.client
	o.mu.Lock()
	defer o.mu.Unlock()
	if confirmed == nil || o.phase != connecting || o.writing {
		return
	}

	o.writing = true
	o.blocked = true
	c.goVital(func() {
		c.awaitConfirmation(confirmed)
		o.write()
	})
}

// admit queues CONNACK and marks the client as connected. It runs on the goroutine that applies
// ordered commands. The argument stored is the client's persistent session, or nil if it has none;
// resumed holds the first messages that wait in that session.
func (o *outbox) admit(stored *effect.Session, resumed []session.Entry[outgoing]) bool {
	c := o.client
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.phase != connecting {
		return false
	}

	o.phase = connected
	c.broker.config.Repeats.Admitted(c.id)
	o.session = session.New[outgoing](c.handshake.limits)
	if stored != nil {
		c.persistent = true
		c.handshake.connack.SessionPresent = stored.Present
		o.session = session.NewPersistent[outgoing](c.handshake.limits, stored.Offered)
		for _, e := range resumed {
			o.session.Push(e)
		}
	}

	c.announceLevel(c.handshake.connack)
	if stored != nil && stored.LostShare {
		c.announceLostShare(c.handshake.connack)
	}
	o.control = c.handshake.connack.Append(o.control, c.version)
	o.wakeWriter()
	close(c.handshake.admitted)
	return true
}

// expectSession records that the client will be admitted before the state machine has given it its
// persistent session. Call it before admit.
func (o *outbox) expectSession() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.phase == connecting {
		o.early = true
	}
}

// awaitsSession reports whether expectSession was called, and takeSession was not.
func (o *outbox) awaitsSession() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.early
}

// takeSession gives a connected client the persistent session that it has expected.
func (o *outbox) takeSession(stored *effect.Session) {
	o.whileConnected(func() {
		o.early = false
		o.session.SetUnsent(stored.Offered)
	})
}
