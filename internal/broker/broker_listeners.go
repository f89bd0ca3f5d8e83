package broker

import "github.com/foxmq/foxmq/internal/users"

// Listener is implemented by the listeners of Run that have a name. Those with the same name share
// their limit.
type Listener interface {
	Name() string
	// MaxConnections limits the open connections; 0: only the node's limit applies.
	MaxConnections() int
}

// listenerUse counts the connections of one listener.
type listenerUse struct {
	name string // "" for the connections that an embedding program hands over
	most int
	open int // guarded by connTable.mu

	// Connections that may be closed to make room, each with the earliest time; guarded by connTable.mu.
	evictable map[*client]int64
}

func (u *listenerUse) isFull() bool { return u.most > 0 && u.open >= u.most }

// useOf returns the counter for a listener, which may be nil.
func (t *connTable) useOf(l Listener) *listenerUse {
	name, most := "", 0
	if l != nil {
		name, most = l.Name(), l.MaxConnections()
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	if t.listeners[name] == nil {
		t.listeners[name] = &listenerUse{name: name, most: most, evictable: map[*client]int64{}}
	}
	return t.listeners[name]
}

// ListenerConnections returns the open connections of each listener, by name.
func (b *Broker) ListenerConnections() map[string]int {
	b.conns.mu.Lock()
	defer b.conns.mu.Unlock()

	counts := map[string]int{}
	for name, use := range b.conns.listeners {
		counts[name] = use.open
	}
	return counts
}

// origin returns where the client has come from, for access rules.
func (c *client) origin() users.Origin {
	return users.Origin{Address: c.address, Listener: c.listener.name}
}
