package broker

import (
	"cmp"

	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// The result of a CONNECT is its verdict. A CONNECT with a rival has changed nothing, and only this
// node can tell whether its client is still there (docs/internals/decisions/0023-late-connects.md).

var errOutdated = cause.TakenOver.ErrWithCode(mqtt.ServerUnavailable, "the client id has connected again meanwhile")

// freeContests is how often a CONNECT is submitted again, however long that takes. One stall can
// outlast the connect timeout, and the rivals may be the client's own abandoned attempts.
const freeContests = 8

func (h *handshake) applied(d *dispatcher, r *effect.Result) {
	d.effects(r, r.Effects)

	lostUser := h.lostUser()

	will := h.undecided.Load().command.Will
	var first command.Command
	switch r.Outcome {
	case effect.Contested, effect.Outdated, effect.Stale:
		first = h.nextConnect(d, r)
	case effect.Applied:
		first = h.reportHangUp()
	}
	if _, again := first.(*command.Connect); !again {
		h.decide()
	}
	d.broker.config.Stream.Settle(*h.connectKey, h.connectToken(), first)

	c := h.client
	switch r.Outcome {
	case effect.Stale, effect.Contested, effect.Outdated:
	case effect.Applied:
		made := indexOf(r.Effects, effect.Connected)
		if made < 0 { // a visitor
			d.admitGone(c)
			return
		}
		c.routes.name = r.Effects[made].Conn
		c.willOrdered(r.Index)
		if lostUser {
			c.refuse(errLevelRose)
			return
		}
		if c.outbox.awaitsSession() {
			d.continueSession(c, r.Effects[made].Session)
		} else {
			d.admit(c, r.Effects[made].Session)
		}
		d.upgradeWill(c)
	case effect.Refused:
		c.refuse(d.broker.idTaken())
	case effect.Forbidden:
		c.refuseOvertaken(will)
	default:
		c.refuse(whyFull(r))
	}
}

// whyFull returns the cause for a CONNECT that has found no room.
func whyFull(r *effect.Result) error {
	for _, drop := range r.Drops {
		if drop.Reason == loss.QuotaRefused {
			return cause.UserFull.Err("the user has reached its quota of " + drop.Owner.Name)
		}
	}
	return cause.ClusterFull.Err("")
}

var errLevelRose = cause.NotReady.Err("the machine level rose while the CONNECT was being ordered; connect again")

// lostUser reports whether a waiting client's CONNECT names no user, although the level has users
// by now. The cluster would take the client for an anonymous one.
func (h *handshake) lostUser() bool {
	a := h.undecided.Load()
	return a.userOmitted && !pace.Closed(a.admitted) && h.client.broker.config.NamesUsers()
}

// decide records that the CONNECT will have no further result.
func (h *handshake) decide() {
	a := h.undecided.Swap(nil)
	h.client.broker.conns.releaseConnectKey(h.client, a)
}

// reportHangUp returns a HangUp if the client has left while its CONNECT was being ordered, or nil.
func (h *handshake) reportHangUp() command.Command {
	c, a := h.client, h.undecided.Load()
	left := c.ctx.Err() != nil || c.outbox.gone.Load() || pace.Closed(a.admitted) && c.checkHangUp()
	if !left || !a.command.ClientWaits() {
		return nil
	}
	return &command.HangUp{Connection: c.number}
}

// nextConnect returns the CONNECT that replaces one without effect, or nil. The causes are a rival,
// new rules for its will, and fragments that were dropped.
func (h *handshake) nextConnect(d *dispatcher, r *effect.Result) command.Command {
	a := h.undecided.Load()
	if r.Outcome == effect.Stale && (a.command.Will == nil || a.contests >= freeContests) {
		return nil
	}

	denied := h.judgeWillAgain(a)
	next := h.answerRival(d, r)
	if next == nil {
		return nil
	}
	h.client.updateWill(next, denied)
	return next
}

// answerRival returns a copy of the CONNECT with a new mark, or nil if the client is refused.
func (h *handshake) answerRival(d *dispatcher, r *effect.Result) *command.Connect {
	c, a := h.client, h.undecided.Load()

	// Clients that share an ID could contest each other for ever.
	a.contested = cmp.Or(a.contested, d.now)
	a.contests++
	endless := a.contests > freeContests && d.now-a.contested > int64(d.broker.config.ConnectTimeout)
	hopeless := r.Outcome == effect.Outdated || endless

	closing := c.ctx.Err() != nil
	admitted := pace.Closed(a.admitted)
	switch {
	case closing && !admitted:
		return nil
	case a.command.Mark == nil: // an assigned ID has no rival
		return new(a.command)
	case closing || c.checkHangUp():
		return a.afterHangUp()
	case !hopeless:
		// The client was still here after this result, so nothing up to it came from a later attempt.
		return a.withMark(func(k *command.Mark) { k.Index = r.Index })
	case admitted:
		c.closeTakenOver()
		return a.afterHangUp()
	}

	c.refuse(errOutdated)
	return nil
}

// withMark returns a copy of the CONNECT with a changed mark.
func (a *admission) withMark(change func(*command.Mark)) *command.Connect {
	cmd := a.command
	cmd.Mark = new(*cmd.Mark)
	change(cmd.Mark)
	return &cmd
}

// afterHangUp returns the CONNECT for a client that has left.
func (a *admission) afterHangUp() *command.Connect {
	return a.withMark(func(k *command.Mark) { k.Gone = true })
}
