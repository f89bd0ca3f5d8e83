package broker

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// connTable tracks the open connections. It is safe for concurrent use.
type connTable struct {
	mu     sync.Mutex
	open   map[*client]struct{} // guarded by mu
	newest map[string]*client   // the latest connection of each client id; guarded by mu

	listeners map[string]*listenerUse // by name; guarded by mu

	stopping bool // guarded by mu

	// By client id: the connections that were admitted before their CONNECT was ordered, until it is.
	// They may have ended. Guarded by mu.
	unordered map[string]unorderedConns

	ended atomic.Int64 // ended connections whose CONNECT waits for room in the stream

	lines cause.Lines // limits the log lines about refused and closed connections
}

type unorderedConns struct {
	key   fair.Key // of the latest one
	count int

	cleans  bool // one of them has Clean Start
	hasWill bool // one of them has a will
}

// enter adds a new connection to the table. If the broker is stopping or full, it returns that cause.
func (b *Broker) enter(c *client) (refusal *cause.Cause) {
	b.conns.mu.Lock()
	defer b.conns.mu.Unlock()

	switch {
	case b.conns.stopping:
		refusal = cause.Stopping
	case c.listener.isFull() && !b.evictOneOf(c.listener, cause.ListenerFull):
		refusal = cause.ListenerFull
	case len(b.conns.open) >= c.initialLimits.MaxConnections && c.program == nil && !b.evictOne():
		refusal = cause.NodeFull
	case c.lacksMemoryToOpen() && !b.evictOne():
		c.recordMemoryRefusal()
		refusal = cause.Memory
	}
	if refusal != nil {
		b.counters.RefusedConnections.Add(1)
		return refusal
	}

	b.conns.open[c] = struct{}{}
	c.listener.open++
	if c.program == nil {
		c.listener.evictable[c] = c.since + int64(evictAfter)
	}
	b.clients.Add(1)
	b.counters.Connections.Add(1)
	return nil
}

func (b *Broker) leave(c *client) {
	b.conns.mu.Lock()
	b.conns.remove(c)
	if b.conns.newest[c.id] == c {
		delete(b.conns.newest, c.id)
	}
	b.conns.mu.Unlock()
	b.counters.Connections.Add(-1)
	b.clients.Done()
}

// remove stops counting a connection against the limits. The caller holds mu.
func (t *connTable) remove(c *client) {
	if _, open := t.open[c]; open {
		c.listener.open--
	}
	delete(t.open, c)
	delete(c.listener.evictable, c)
}

// closeAll refuses new connections and sends all clients away. It ends Broker.quit when they have
// their answers.
func (b *Broker) closeAll() {
	defer b.cancel()

	b.conns.mu.Lock()
	b.conns.stopping = true
	b.conns.mu.Unlock()

	var waiting []*client
	for _, c := range b.conns.all() {
		c.sendAway(cause.Stopping, "")
		if c.outbox.isConnected() {
			waiting = append(waiting, c)
		}
	}
	if len(waiting) == 0 {
		return
	}

	// A node that has been removed, or restarts, has stopped already and gives no more answers.
	nodeStopped := b.config.State.Do(func(*replica.Machine) {}) != nil
	for _, c := range waiting {
		if nodeStopped {
			c.close(cause.Stopping)
		}
		<-c.ctx.Done()
	}
}

// all returns the clients of all open connections, including those without an accepted CONNECT.
func (t *connTable) all() []*client {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Keys(t.open))
}

// replaceNewest records c as the newest connection with its client id, and returns the previous
// one, if any. The CONNECT of c will follow that connection's commands.
func (t *connTable) replaceNewest(c *client) (old *client) {
	t.mu.Lock()
	defer t.mu.Unlock()

	old = t.newest[c.id]
	t.newest[c.id] = c
	if earlier, ok := t.unordered[c.id]; ok {
		c.handshake.connectKey = new(earlier.key)
	} else if old != nil {
		c.handshake.connectKey = new(old.streamKey) // a copy, so that the old client can be freed
	}
	return old
}

// isNewest reports whether the client id has no newer connection to this node.
func (t *connTable) isNewest(c *client) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.newest[c.id] == c
}

// adoptConnectKey gives a client that is not admitted yet the stream key of its CONNECT. The stream
// keeps only commands with one key in order, and one that passed the CONNECT would have no effect.
// It returns the client id's earlier connections whose CONNECT still waits.
func (t *connTable) adoptConnectKey(c *client, cmd *command.Connect) (earlier unorderedConns) {
	t.mu.Lock()
	defer t.mu.Unlock()

	// If the keys are equal, connectKey may point to streamKey, and the backlog may be reading it.
	if key := *c.handshake.connectKey; key != c.streamKey {
		c.streamKey = key
	}

	earlier = t.unordered[c.id]
	if a := c.handshake.undecided.Load(); a != nil && !a.keyAdopted {
		a.keyAdopted = true
		t.unordered[c.id] = unorderedConns{
			key: c.streamKey, count: earlier.count + 1,
			cleans: earlier.cleans || cmd.Clean, hasWill: earlier.hasWill || cmd.Will != nil,
		}
	}
	return earlier
}

// releaseConnectKey ends the effect of adoptConnectKey on the client's later connections.
func (t *connTable) releaseConnectKey(c *client, a *admission) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !a.keyAdopted {
		return
	}

	left := t.unordered[c.id]
	left.count--
	t.unordered[c.id] = left
	if left.count == 0 {
		delete(t.unordered, c.id)
	}
}

// replacesOwn reports whether this node already has a connection with the same client id and the
// same user.
func (t *connTable) replacesOwn(c *client) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	old := t.newest[c.id]
	return old != nil && old.userQuota == c.userQuota
}

// Each user may hold only a share of a node's connections, but connections that have not logged in,
// or are closing, count against no user's share. To keep such connections from filling the node, a
// full node closes (evicts) one of them when a new connection arrives. It picks a connection that
// was refused, is closing, or is slow to send CONNECT.
const (
	// evictAfter is how long a connection has to send CONNECT before it may be evicted.
	evictAfter = 2 * time.Second
	// maxEvictionTries limits the search for a connection to evict.
	maxEvictionTries = 64
)

// markEvictable allows the connection to be evicted from the given time on, which is a value
// of Broker.elapsed.
func (t *connTable) markEvictable(c *client, from int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, open := t.open[c]; open {
		c.listener.evictable[c] = from
	}
}

func (t *connTable) unmarkEvictable(c *client) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(c.listener.evictable, c)
}

// evictOne closes one evictable connection, and reports whether there was one. The caller
// holds conns.mu.
func (b *Broker) evictOne() bool {
	for _, listener := range b.conns.listeners {
		if b.evictOneOf(listener, cause.NodeFull) {
			return true
		}
	}
	return false
}

// evictOneOf is evictOne for the connections of one listener.
func (b *Broker) evictOneOf(listener *listenerUse, why *cause.Cause) bool {
	now, tried := b.elapsed(), 0
	for c, from := range listener.evictable {
		if from <= now {
			b.conns.remove(c)
			b.clients.Go(func() { // closing a TLS connection may block
				if c.outbox.isConnecting() {
					c.recordUnnamed(why)
				}
				b.arrivals.Leave(&c.source)
				c.conn.Close()
			})
			return true
		}
		tried++
		if tried == maxEvictionTries {
			break
		}
	}
	return false
}
