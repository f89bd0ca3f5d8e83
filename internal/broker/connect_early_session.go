package broker

import (
	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/replica/effect"
)

// A client with a persistent session normally waits until its CONNECT is ordered, since the session
// may have changed on another node. A lone node has no such doubt. If it passes messages on during a
// stall, it admits the client at once. The session's waiting messages stay in the state meanwhile.

func (b *Broker) admitsSessionsEarly() bool { return b.config.StallDispatchPass && b.config.Alone() }

// admitSessionEarly connects a client with a persistent session before its CONNECT is ordered. The
// argument resumes says that the session is present.
func (d *dispatcher) admitSessionEarly(c *client, resumes bool) {
	if resumes {
		c.checkDeliveries.Store(true) // the session may be older than the client's rights
	}

	c.outbox.expectSession()
	d.admit(c, &effect.Session{Present: resumes})
	if d.byID[c.id] == c {
		d.earlySessionOf(c).resumes = resumes
	}
}

// continueSession is called when the CONNECT of such a client is applied. Only a new connection can
// take up what earlier ones have left unfinished, so the client may have to connect again.
func (d *dispatcher) continueSession(c *client, stored *effect.Session) {
	early := d.earlySessions[c]
	if early == nil {
		return // the connection has ended
	}
	lost := early.resumes && (stored == nil || !stored.Present)
	early.resumes = false

	if stored != nil {
		c.outbox.takeSession(stored)
	}
	if stored == nil || lost || d.hasUnfinished(c, stored) {
		c.close(cause.Busy)
		return
	}

	if stored.Present {
		c.checkDeliveries.Store(true)
		d.resumeUnordered(c)
	}
}

// hasUnfinished reports whether a session has more than subscriptions.
func (d *dispatcher) hasUnfinished(c *client, stored *effect.Session) bool {
	if !stored.Present {
		return false
	}

	state := d.machine.Resumption(c.id)
	hasMessages := stored.Waiting > 0 || len(stored.Paused) > 0 || stored.Reads || state.Unreleased != nil
	return hasMessages || stored.LostShare || state.Senders || len(state.Notices) > 0
}
