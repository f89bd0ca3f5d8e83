package unordered

// allTopics is announced instead of filters that exceed the bounds.
const allTopics = "#"

// Subscription is a subscription of a client that is connected to this node. Its fields must not
// change once it was passed to Subscribe.
type Subscription struct {
	Filter   string // valid; with $share/GROUP/ if it is shared
	User     string
	ClientID string
	Owner    any // for the caller

	active bool
	entry  *entry // if it is shared
}

// subscriptions holds this node's subscriptions, and the interest that it announces for them.
type subscriptions struct {
	interest
	lastID uint64

	filters     map[string]*ownFilter
	filterBytes int
	everything  *entry // announced instead of the filters, or nil

	unannounced map[*entry]struct{} // shared subscriptions that wait for room
}

type ownFilter struct {
	subscribers int
	entry       *entry // nil while the node asks for everything
}

func newSubscriptions(self int) subscriptions {
	own := subscriptions{
		interest:    newInterest(self),
		filters:     map[string]*ownFilter{},
		unannounced: map[*entry]struct{}{},
	}
	own.complete = true
	return own
}

// Subscribe asks the other nodes for the messages of a subscription. It does not wait for them.
func (m *Mesh) Subscribe(s *Subscription) { m.setActive(s, true) }

// Unsubscribe undoes Subscribe. The subscription may still be among the picks of a concurrent call.
func (m *Mesh) Unsubscribe(s *Subscription) { m.setActive(s, false) }

func (m *Mesh) setActive(s *Subscription, active bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if s.active == active {
		return
	}
	s.active = active

	before := m.own.position
	switch shared := isShared(s.Filter); {
	case shared && active:
		s.entry = m.own.addShared(s)
		m.index.add(s.entry)
	case shared:
		m.index.remove(s.entry)
		m.own.removeShared(s.entry)
		s.entry = nil
	case active:
		m.own.addFilter(s.Filter)
		m.index.setOwn(s.Filter, true)
	default:
		m.own.removeFilter(s.Filter)
		m.index.setOwn(s.Filter, m.own.filters[s.Filter] != nil)
	}

	if m.own.position != before {
		m.announceOwn()
	}
}

// SetFull says whether a subscription's client has no room for messages. Its shared group then picks
// it only if the others are full too. Other subscriptions are not affected.
func (m *Mesh) SetFull(s *Subscription, full bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if s.entry != nil {
		m.own.setFull(s.entry, full)
		m.own.notify() // no new version, since no SUBACK should wait for this
	}
}

// announceOwn begins a new version of this node's interest.
func (m *Mesh) announceOwn() {
	m.own.version++
	m.own.notify()
	m.settle(&m.own.interest)
}

func (own *subscriptions) announceFilter(filter string) *entry {
	own.lastID++
	e := &entry{id: own.lastID, filter: filter}
	own.add(e)
	return e
}

func (own *subscriptions) addFilter(filter string) {
	if f := own.filters[filter]; f != nil {
		f.subscribers++
		return
	}

	f := &ownFilter{subscribers: 1}
	own.filters[filter] = f
	own.filterBytes += len(filter)

	switch {
	case own.everything != nil:
	case len(own.filters) <= maxFilters && own.filterBytes <= maxFilterBytes:
		f.entry = own.announceFilter(filter)
	default:
		own.askForEverything()
	}
}

func (own *subscriptions) removeFilter(filter string) {
	f := own.filters[filter]
	f.subscribers--
	if f.subscribers > 0 {
		return
	}

	delete(own.filters, filter)
	own.filterBytes -= len(filter)
	if f.entry != nil {
		own.remove(f.entry)
	}

	// Return only well below the bounds, or one client could have all filters sent again and again.
	if own.everything != nil && len(own.filters) <= maxFilters*3/4 && own.filterBytes <= maxFilterBytes*3/4 {
		own.askForFilters()
	}
}

// askForEverything adds before it removes, as askForFilters does, so that no message is missed.
func (own *subscriptions) askForEverything() {
	own.everything = own.announceFilter(allTopics)
	for _, f := range own.filters {
		if f.entry != nil {
			own.remove(f.entry)
			f.entry = nil
		}
	}
}

func (own *subscriptions) askForFilters() {
	for filter, f := range own.filters {
		f.entry = own.announceFilter(filter)
	}
	own.remove(own.everything)
	own.everything = nil
}

func (own *subscriptions) addShared(s *Subscription) *entry {
	own.lastID++
	e := &entry{id: own.lastID, filter: s.Filter, user: s.User, client: s.ClientID, local: s}
	if own.hasRoom(e) {
		own.add(e)
	} else {
		own.unannounced[e] = struct{}{}
	}
	return e
}

func (own *subscriptions) removeShared(e *entry) {
	if own.entries[e.id] == nil {
		delete(own.unannounced, e)
		return
	}

	own.remove(e)
	for next := range own.unannounced {
		if !own.hasRoom(next) {
			return
		}
		delete(own.unannounced, next)
		own.add(next)
	}
}
