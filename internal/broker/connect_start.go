package broker

import (
	"cmp"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// A starting node has old users, bans and levels, or none. So it judges no CONNECT until it has
// caught up once, unless provisionally (connect_provisional.go). The attempts that arrive before then
// are early attempts. They wake in any order, and must be put back in order, or one that its client
// has abandoned could take over a later one. The same holds for the attempts that a frozen node finds
// in its listeners' queues.

// earlyAttemptGrace is how long a client that has logged in waits for the logins of early attempts
// with its ID.
const earlyAttemptGrace = time.Second

var (
	errStarting  = cause.NotReady.Err("this node has not caught up since its start")
	errWithdrawn = cause.NotReady.Err("this node does not take part in the cluster")
)

// caughtUp reports whether the node has caught up once since its start.
func (b *Broker) caughtUp() bool {
	return b.config.CaughtUp == nil || pace.Closed(b.config.CaughtUp())
}

// awaitNode waits until the node can judge the client. It returns an error if the node admits none.
func (h *handshake) awaitNode(p *mqtt.Connect) error {
	c := h.client
	if h.wasQueued() || !c.broker.caughtUp() {
		c.broker.earlyAttempts.add(c)
	}

	// The readers of the other queued connections must get as far as this one.
	if h.wasQueued() {
		c.source.Pause()
		pace.Sleep(h.ctx, thawTime-time.Duration(c.broker.elapsed()-c.since))
	}

	// A node that has withdrawn says so at once, so that the client tries another one.
	if h.nodeAdmits() && !c.broker.caughtUp() {
		if err := h.awaitCatchUp(p); err != nil {
			return err
		}
	}

	if !h.nodeAdmits() || !c.broker.caughtUp() && h.provisional == nil {
		return errWithdrawn
	}
	if refusal := c.broker.config.Refusal; refusal != nil {
		if why := refusal(c.program != nil); why != "" {
			return c.broker.explainIfUnnamed(cause.NotReady.Err(why))
		}
	}
	return nil
}

func (h *handshake) nodeAdmits() bool {
	admits := h.client.broker.config.Admits
	return admits == nil || admits(h.client.program != nil)
}

func (h *handshake) awaitCatchUp(p *mqtt.Connect) error {
	c := h.client
	b := c.broker

	// A client that gives up may connect to another node.
	c.source.Pause()
	stop := c.source.WatchHangUpAfter(0, func() { c.close(cause.Left) })
	defer stop()

	var poll <-chan time.Time
	if b.config.EarlyAccess != nil {
		poll = time.Tick(quorumPoll)
	}

	timeout := time.After(b.config.ConnectTimeout)
	for !b.caughtUp() && !h.tryEarlyAccess(p) {
		select {
		case <-b.config.CaughtUp():
		case <-poll:
		case <-h.ctx.Done():
			return net.ErrClosed
		case <-timeout:
			b.counters.ConnectTimeouts.Add(1)
			return errStarting
		}
	}

	// The watch misses a hang-up behind further packets. Without a mark, nothing else would keep
	// such a CONNECT from replacing the client's next one.
	waitedLong := b.elapsed()-c.since > int64(command.MarkSlack)
	if waitedLong && !b.supports(level.LateConnects) && c.checkHangUp() {
		return net.ErrClosed
	}

	// Broker.Handle could not check this yet.
	if b.bans.Matches("", "", c.address) {
		b.counters.BannedConnections.Add(1)
		return cause.Banned.Wrap(net.ErrClosed)
	}
	return nil
}

// awaitEarlyAttempts lets the early attempts with this client's ID go first if they were accepted
// before it, since they may bring messages. It closes those that take too long.
func (h *handshake) awaitEarlyAttempts() {
	c := h.client
	attempts := &c.broker.earlyAttempts
	attempts.noteLogin(c)
	for _, older := range attempts.passedBy(c) {
		older.close(cause.TakenOver)
	}

	begun := time.Now()
	for h.ctx.Err() == nil {
		earlier, found := attempts.before(c)
		if !found {
			return
		}
		if time.Since(begun) < h.patience(earlier) {
			earlier.over.Wait(h.ctx, quorumPoll)
			continue
		}

		// It may be submitting its CONNECT right now. If it is stuck elsewhere, it submits none.
		earlier.client.close(cause.TakenOver)
		earlier.over.Wait(h.ctx, oldConnectionGrace)
		attempts.remove(earlier.client)
	}
}

// patience returns how long to wait for an earlier attempt. One that has logged in waits only for
// the stream, as this one would, unless it can be admitted without a quorum.
func (h *handshake) patience(earlier earlyAttempt) time.Duration {
	config := &h.client.broker.config
	admitsEarly := h.client.expiry == 0 || h.client.broker.admitsSessionsEarly()
	if !earlier.loggedIn || admitsEarly && config.State.Stalled() {
		return earlyAttemptGrace
	}
	return config.ConnectTimeout
}

// earlyAttempts has the early attempts whose handshakes have not ended. It is safe for
// concurrent use.
type earlyAttempts struct {
	mu   sync.Mutex
	byID map[string][]earlyAttempt // in the order in which they were accepted; guarded by mu
}

type earlyAttempt struct {
	client   *client
	over     pace.Signal // closed when the attempt is removed
	began    int64       // see admission.began
	loggedIn bool
}

// find returns the client's position among the attempts with its ID. The caller holds mu.
func (e *earlyAttempts) find(c *client) (at int, found bool) {
	return slices.BinarySearchFunc(e.byID[c.id], c.number, func(a earlyAttempt, number uint64) int {
		return cmp.Compare(a.client.number, number)
	})
}

func (e *earlyAttempts) add(c *client) {
	e.mu.Lock()
	defer e.mu.Unlock()

	if e.byID == nil {
		e.byID = map[string][]earlyAttempt{}
	}
	at, _ := e.find(c)
	attempt := earlyAttempt{client: c, over: pace.NewSignal(), began: c.handshake.began}
	e.byID[c.id] = slices.Insert(e.byID[c.id], at, attempt)
}

// noteLogin records that the client's early attempt, if it has one, has logged in.
func (e *earlyAttempts) noteLogin(c *client) {
	e.mu.Lock()
	defer e.mu.Unlock()

	if at, found := e.find(c); found {
		e.byID[c.id][at].loggedIn = true
	}
}

// passedBy returns the attempts with the client's ID that began clearly before it, but were accepted
// after it, for example by another listener. The cluster would take them for the later ones.
func (e *earlyAttempts) passedBy(c *client) (older []*client) {
	e.mu.Lock()
	defer e.mu.Unlock()

	at, _ := e.find(c)
	for _, other := range e.byID[c.id][at:] {
		if other.began != 0 && c.handshake.began-other.began > int64(command.MarkSlack) {
			older = append(older, other.client)
		}
	}
	return older
}

// remove ends the client's early attempt, if it has one.
func (e *earlyAttempts) remove(c *client) {
	e.mu.Lock()
	defer e.mu.Unlock()

	at, found := e.find(c)
	if !found {
		return
	}
	close(e.byID[c.id][at].over)

	e.byID[c.id] = slices.Delete(e.byID[c.id], at, at+1)
	if len(e.byID[c.id]) == 0 {
		delete(e.byID, c.id)
	}
	if len(e.byID) == 0 {
		e.byID = nil // a map never shrinks
	}
}

// before returns the last attempt with the client's ID that was accepted before the client.
func (e *earlyAttempts) before(c *client) (earlier earlyAttempt, found bool) {
	e.mu.Lock()
	defer e.mu.Unlock()

	at, _ := e.find(c)
	if at == 0 {
		return earlier, false
	}
	return e.byID[c.id][at-1], true
}
