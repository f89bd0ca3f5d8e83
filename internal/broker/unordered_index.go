package broker

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/unordered"
)

// unorderedIndex has the subscriptions of this node's connected clients that get unordered messages,
// and tells the mesh of them.
//
// Concurrency: safe for use by many goroutines. Readers lock it once for a batch of messages, and
// only to match them. It is locked after an outbox, never before one.
type unorderedIndex struct {
	mesh Mesh
	size atomic.Int64 // the number of subscriptions

	mu      sync.Mutex
	trie    topic.Trie[*indexEntry, struct{}] // without shared subscriptions, which the mesh picks
	batches uint64                            // counts the batches that were matched; identifies the current one
	work    int                               // matches since a reader last let the writers run
}

// indexEntry is a subscription in the index.
type indexEntry struct {
	announced  unordered.Subscription // its Owner is the indexEntry
	subscriber *unorderedClient

	// Guarded by unorderedIndex.mu.
	noLocal bool
	extras  *entryExtras // shared by its messages, so never changed; nil once the entry is removed
}

// indexedClient is the index's part of a client.
type indexedClient struct {
	entries   map[string]*indexEntry // by filter
	batch     uint64                 // the last batch that had a message for the client
	recipient int                    // the client's index in that batch's matching.recipients

	// full is true from a drop until the client's queue is empty. A change needs outbox.mu too.
	full bool
}

// plainUnordered are the extras for a subscription without options.
var plainUnordered = &entryExtras{unordered: true}

// put adds a subscription, or changes its options.
func (x *unorderedIndex) put(c *client, filter string, s subscription) {
	u := c.useUnordered()
	x.mu.Lock()
	defer x.mu.Unlock()
	if c.ctx.Err() != nil {
		return // removeClient may have run already
	}

	e := u.indexed.entries[filter]
	if e == nil {
		e = x.add(u, filter)
	}

	e.noLocal = s.noLocal
	e.extras = plainUnordered
	if s.id != 0 || s.sender {
		e.extras = &entryExtras{ids: idList(s.id), sender: s.sender, unordered: true}
	}
}

// add adds a new subscription. The caller holds mu.
func (x *unorderedIndex) add(u *unorderedClient, filter string) *indexEntry {
	c := u.client
	e := &indexEntry{subscriber: u}
	e.announced = unordered.Subscription{Filter: filter, User: c.submittedUser(), ClientID: c.id, Owner: e}
	if u.indexed.entries == nil {
		u.indexed.entries = map[string]*indexEntry{}
	}
	u.indexed.entries[filter] = e

	if !isShared(filter) {
		x.trie.Subscribe(filter, e, struct{}{})
	}
	x.size.Add(1)
	x.mesh.Subscribe(&e.announced)
	if u.indexed.full {
		x.mesh.SetFull(&e.announced, true)
	}
	return e
}

// setFull has the client's shared groups pass over it, or pick it again. The caller holds outbox.mu.
func (u *unorderedClient) setFull(full bool) {
	if u.indexed.full == full {
		return
	}

	x := &u.client.broker.unordered.index
	x.mu.Lock()
	defer x.mu.Unlock()
	u.indexed.full = full
	for filter, e := range u.indexed.entries {
		if isShared(filter) {
			x.mesh.SetFull(&e.announced, full)
		}
	}
}

// remove removes a subscription, if the index has it.
func (x *unorderedIndex) remove(c *client, filter string) {
	u := c.unordered.Load()
	if u == nil {
		return
	}

	x.mu.Lock()
	defer x.mu.Unlock()
	e := u.indexed.entries[filter]
	if e == nil {
		return
	}

	delete(u.indexed.entries, filter)
	e.extras = nil
	if !isShared(filter) {
		x.trie.Unsubscribe(filter, e)
	}
	x.size.Add(-1)
	x.mesh.Unsubscribe(&e.announced)
}

// removeClient removes the subscriptions of a connection that is closing.
func (x *unorderedIndex) removeClient(c *client) {
	for _, filter := range x.filtersOf(c) {
		x.remove(c, filter)
	}
}

func (x *unorderedIndex) filtersOf(c *client) []string {
	u := c.unordered.Load()
	if u == nil {
		return nil
	}

	x.mu.Lock()
	defer x.mu.Unlock()
	return slices.Collect(maps.Keys(u.indexed.entries))
}
