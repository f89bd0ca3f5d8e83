package broker

import (
	"github.com/foxmq/foxmq/internal/broker/session"
	"github.com/foxmq/foxmq/internal/replica"
)

// pausedMark returns a placeholder for the remaining retained messages of the SUBSCRIBE that was applied at the index. If a
// persistent session subscribes to many retained messages, the state machine sends one batch and pauses. When the writer reaches
// the placeholder, it asks for the next batch, so the client sets the pace.
func pausedMark(index uint64) session.Entry[outgoing] {
	e := (&replay{index: index, paused: true}).mark()
	e.Free = true
	return e
}

// replayRequest receives the result of a Replay command.
type replayRequest struct {
	client *client
	index  uint64
}

// requestReplay asks for the next batch, and holds up the queue until that comes. Acknowledgements go first, so that few
// retained messages are queued in the state at a time.
func (o *outbox) requestReplay(index uint64) {
	c := o.client
	o.whileConnected(func() {
		o.session.Pause()
		o.report()
		c.backlog.add(postponed{
			cmd:   &replica.Replay{Connection: c.number, Index: index},
			token: replica.Token{Owner: &replayRequest{c, index}},
		})
	})
}

// applied puts the batch at the front of the queue.
func (q *replayRequest) applied(d *dispatcher, r *replica.Result) {
	c, continued := q.client, false
	batch := make([]session.Entry[outgoing], 0, len(r.Effects))
	for i := range r.Effects {
		switch effect := &r.Effects[i]; {
		case effect.Kind == replica.Continued:
			continued = true
		case effect.Kind == replica.Paused:
			batch = append(batch, pausedMark(q.index))
		case effect.Kind == replica.Send && continued:
			if e := d.addressed(effect.Delivery, d.now); c.admits(&e, effect.Delivery.Place.Index) {
				traceQueued(&e)
				batch = append(batch, e)
			}
		default:
			d.effect(r, effect)
		}
	}
	if continued {
		c.outbox.whileConnected(func() { c.outbox.session.Prepend(batch) })
		d.work += len(batch)
		d.wakeLater(c)
	}
}
