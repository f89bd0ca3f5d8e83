package broker

import (
	"maps"
	"time"

	"github.com/foxmq/foxmq/internal/broker/session"
	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// A node takes the backlog of a group for its clients (replica/shared_backlog.go). As for
// retained messages, a placeholder waits in the client's queue, and the next batch is asked for when
// the writer reaches it. All of this file runs on the apply goroutine.

// The pauses after which a taker tries again if its session has no room.
const (
	firstRoomPause = 5 * time.Millisecond
	lastRoomPause  = time.Second
)

// takers has the takers of the connected clients, by filter.
type takers map[*client]map[string]*taker

// taker takes one member's part of a backlog.
type taker struct {
	client *client
	filter string
	search replica.BacklogSearch
	pause  pace.Backoff
	busy   bool // its placeholder is queued, its command is being ordered, or it pauses
}

// followBacklogs lets this node's clients take the backlogs that have begun or changed.
func (d *dispatcher) followBacklogs() {
	d.machine.NewBacklogs(func(id string, conn command.Conn, filter string) {
		if c := d.clientNamed(id, conn); c != nil {
			c.takeBacklog(filter)
		}
	})
}

// takeBacklog starts the client's taker for a group, unless it is busy.
func (c *client) takeBacklog(filter string) {
	b := c.broker
	if b.byID[c.id] != c { // removeChunk may have forgotten its takers already
		return
	}
	if b.takers[c] == nil {
		b.takers[c] = map[string]*taker{}
	}

	t := b.takers[c][filter]
	if t == nil {
		t = &taker{client: c, filter: filter, pause: pace.Backoff{Min: firstRoomPause, Max: lastRoomPause}}
		b.takers[c][filter] = t
	}
	if !t.busy {
		t.queue()
	}
}

// forgetTakers removes the client's idle takers, after it may have left their groups.
func (c *client) forgetTakers() {
	maps.DeleteFunc(c.broker.takers[c], func(_ string, t *taker) bool { return !t.busy })
}

// queue puts the taker's placeholder behind the client's other messages.
func (t *taker) queue() {
	t.busy = true
	mark := (&replay{feed: t.reached}).mark()
	mark.Free = true
	t.client.outbox.push(&mark)
	t.client.outbox.wake()
}

// reached asks for the next batch. The messages come as the command's effects, so it returns none.
func (t *taker) reached(m *replica.Machine) (_ []session.Entry[outgoing], more bool) {
	c := t.client

	// A client that may not read the messages would drop them. If that changes, rejoinGroups starts
	// the taker again.
	if c.takeVerdict(t.filter) != trust.Allowed || !c.mayStayInGroup(t.filter) {
		t.stop(m)
		return nil, false
	}

	// The state machine learns of room only from reports.
	c.outbox.reportNow()

	cmd, state := m.SearchBacklog(c.id, c.routes.name, t.filter, &t.search)
	switch state {
	case replica.SearchFound:
		c.outbox.submit(cmd, effect.Token{Owner: t})
	case replica.SearchNeedsRoom:
		t.queueLater()
	case replica.SearchDone:
		t.stop(m)
	case replica.SearchUnfinished:
		return nil, true
	}
	return nil, false
}

// stop ends the taker's work for now. It keeps its search only while others have a backlog left.
func (t *taker) stop(m *replica.Machine) {
	t.busy = false
	if member, _ := m.Member(t.client.id, t.filter); !member || !m.HasBacklog(t.filter) {
		delete(t.client.broker.takers[t.client], t.filter)
	}
}

// queueLater is queue after a pause.
func (t *taker) queueLater() {
	c := t.client
	pause := t.pause.Next()
	c.outbox.startHelper(func() {
		if pace.Sleep(c.ctx, pause) {
			_ = c.withState(func(*replica.Machine) { t.queue() }) // fails only if the node has stopped
		}
	})
}

// applied goes on with the next batch. A quota or a limit of the cluster may have allowed none.
func (t *taker) applied(d *dispatcher, r *effect.Result) {
	d.effects(r, r.Effects)

	switch {
	case r.Outcome == effect.Forbidden:
		t.client.closeForbidden()
	case r.Outcome == effect.Applied && len(r.Effects) > 0:
		t.pause.Reset()
		t.queue()
	default:
		t.queueLater()
	}
}
