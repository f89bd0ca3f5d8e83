package broker

import (
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// A client that keeps a copy of retained messages misses changes while it may not read them. Sending
// the values again would not tell it of deletions. So it is told that its copy is stale, and takes a
// new snapshot. Only clients that ask are told: older libraries would take the notice for a marker.

// resyncProperty is the user property of SUBSCRIBE that asks for these notices.
const resyncProperty = "foxmq-resync"

const (
	// resyncPause is the least time between two notices for one filter.
	resyncPause = time.Second

	// maxRefusedResyncs limits the bytes of the refused filters that a connection remembers. The
	// limits on subscriptions cover the granted ones.
	maxRefusedResyncs = 256 << 10
)

// resync has the filters for which one connection wants notices.
type resync struct {
	changes atomic.Uint64 // counts the calls of recheckResync

	mu       sync.Mutex
	filters  map[string]*resyncFilter            // by resyncFilter.filter
	complete topic.Trie[*resyncFilter, struct{}] // those that were wholly readable since their snapshot
	refused  int                                 // the bytes of those without a subscription
	sending  bool                                // sendNotices is running
}

type resyncFilter struct {
	asked  string // the filter in the packet
	filter string // the filter after the subscribe hook
	qos    byte

	refused bool // there is no subscription
	stale   bool // it is not in resync.complete
	due     bool // a notice has to be sent
	told    bool // one was sent since the last snapshot or refusal
}

func (f *resyncFilter) size() int { return len(f.asked) + len(f.filter) + entryOverhead }

// resyncRequest is what a SUBSCRIBE or UNSUBSCRIBE changes in a resync once it is answered.
type resyncRequest struct {
	filters []resyncFilter // one for each filter of the packet
	changes uint64         // resync.changes before the permissions were checked
}

// noteResync remembers the filters of a SUBSCRIBE with resyncProperty, before they are checked and
// a hook rewrites them.
func (r *request) noteResync(p *mqtt.Subscribe) {
	asks := false
	for name := range p.UserProperties.All() {
		asks = asks || name == resyncProperty
	}
	if !asks {
		return
	}

	state := r.client.resync.Load()
	if state == nil {
		state = &resync{filters: map[string]*resyncFilter{}}
		r.client.resync.Store(state)
	}

	r.resync = &resyncRequest{changes: state.changes.Load()}
	for _, s := range p.Subscriptions {
		r.resync.filters = append(r.resync.filters, resyncFilter{asked: s.Filter})
	}
}

// wantResync handles the resyncProperty of a SUBSCRIBE. It may refuse subscriptions that were
// granted so far.
func (r *request) wantResync(p *mqtt.Subscribe) {
	if r.resync == nil {
		return
	}
	if !r.switchedOn(p, resyncProperty, level.Snapshots) {
		r.resync = nil
		return
	}

	for i, s := range p.Subscriptions {
		r.resync.filters[i].filter = s.Filter
		r.resync.filters[i].qos = s.QoS
	}
}

// endResync notes that an UNSUBSCRIBE ends the notices for a filter.
func (r *request) endResync(asked, filter string) {
	if r.client.resync.Load() == nil {
		return
	}
	if r.resync == nil {
		r.resync = &resyncRequest{}
	}
	r.resync.filters = append(r.resync.filters, resyncFilter{asked: asked, filter: filter})
}

// applyResync begins or ends the notices for the filters of a request that has been answered.
func (r *request) applyResync() {
	if r.resync == nil {
		return
	}
	c := r.client
	state := c.resync.Load()

	state.mu.Lock()
	for i, f := range r.resync.filters {
		switch {
		case r.isUnsubscribe:
			state.removeRefused(f.asked)
			state.remove(f.filter)
		case isShared(f.filter) || r.joins(f.filter): // these get no retained messages
		case r.codes[i] == mqtt.NotAuthorized:
			state.addRefused(&f)
		case !r.codes[i].Failed():
			state.addGranted(&f, c.readsWholly(&f), r.snapshots != nil)
		}
	}
	state.mu.Unlock()

	// The reason codes may come from permissions that have changed since.
	if !r.isUnsubscribe && r.resync.changes != state.changes.Load() {
		c.reportStale(state)
	}
}

// addGranted adds or replaces the filter of a subscription. A notice that is due stays due.
//
// Only a snapshot after a notice makes a stale filter complete again. Without a notice, the client
// has taken it for another purpose than to renew its copy: new permissions apply a moment before
// recheckResync runs, which must still find the filter stale.
func (s *resync) addGranted(f *resyncFilter, readable, snapshot bool) {
	f.stale = !readable
	for _, old := range []*resyncFilter{s.filters[f.filter], s.refusal(f.asked)} {
		if old == nil {
			continue
		}
		renewed := snapshot && (old.due || old.told)
		f.due = f.due || old.due
		f.told = f.told || old.told && !snapshot
		f.stale = f.stale || old.stale && !renewed
	}

	s.removeRefused(f.asked)
	s.remove(f.filter)
	s.filters[f.filter] = f
	if !f.stale {
		s.complete.Subscribe(f.filter, f, struct{}{})
	}
}

// addRefused adds a filter that was not permitted, so that its client learns when to try again. An
// earlier subscription to the filter remains.
func (s *resync) addRefused(f *resyncFilter) {
	if old := s.filters[f.filter]; old != nil {
		s.markStale(old)
		old.told = false
		return
	}
	if s.refused+f.size() > maxRefusedResyncs {
		return
	}

	f.refused = true
	f.stale = true
	s.filters[f.filter] = f
	s.refused += f.size()
}

func (s *resync) remove(filter string) {
	f := s.filters[filter]
	if f == nil {
		return
	}

	s.markStale(f)
	delete(s.filters, filter)
	if f.refused {
		s.refused -= f.size()
	}
}

// refusal returns the filter if it was refused before a hook could rewrite it, or else nil.
func (s *resync) refusal(asked string) *resyncFilter {
	if f := s.filters[asked]; f != nil && f.refused {
		return f
	}
	return nil
}

func (s *resync) removeRefused(asked string) {
	if s.refusal(asked) != nil {
		s.remove(asked)
	}
}

func (s *resync) markStale(f *resyncFilter) {
	if !f.stale {
		f.stale = true
		s.complete.Unsubscribe(f.filter, f)
	}
}

// readsWholly reports whether the client may read all topics that match the filter.
func (c *client) readsWholly(f *resyncFilter) bool {
	v := c.decide(&users.Question{Subscribe: true, Topic: f.filter, QoS: f.qos, Plain: true})
	return v.May && !v.Partly
}

// denyDelivery records that the client's permissions withhold a message on the topic. They may be
// back before recheckResync looks at them.
func (c *client) denyDelivery(name string) {
	c.broker.counters.DeniedDeliveries.Add(1)

	state := c.resync.Load()
	if state == nil {
		return
	}
	state.mu.Lock()
	defer state.mu.Unlock()

	var missed []*resyncFilter
	state.complete.Match(name, func(f *resyncFilter, _ struct{}) { missed = append(missed, f) })
	for _, f := range missed {
		state.markStale(f)
	}
}

// recheckResync must follow each change of the client's permissions.
func (c *client) recheckResync() {
	if state := c.resync.Load(); state != nil {
		state.changes.Add(1)
		c.reportStale(state)
	}
}

// reportStale sends a notice for each filter that is stale, or not wholly readable.
func (c *client) reportStale(state *resync) {
	state.mu.Lock()
	start := false
	for _, f := range state.filters {
		if f.stale || !c.readsWholly(f) {
			state.markStale(f)
			f.due = true
			start = !state.sending
		}
	}
	state.sending = state.sending || start
	state.mu.Unlock()

	if start {
		c.outbox.startHelper(func() { c.sendNotices(state) })
	}
}

// sendNotices sends the notices that are due, and pauses, until none has become due in a pause.
func (c *client) sendNotices(state *resync) {
	for {
		var due []string
		_ = c.withState(func(*replica.Machine) { // fails only if the node has stopped
			due = state.takeDue()
			for _, asked := range due {
				c.broker.tell(c, staleNotice(asked))
			}
			c.broker.wakeAll()
		})

		if len(due) == 0 || !pace.Sleep(c.ctx, resyncPause) {
			return
		}
	}
}

// takeDue returns the filters that are due for a notice, as the client has spelled them. If there
// are none, sendNotices must end.
func (s *resync) takeDue() (due []string) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, filter := range slices.Sorted(maps.Keys(s.filters)) {
		if f := s.filters[filter]; f.due {
			f.due = false
			f.told = true
			due = append(due, f.asked)
		}
	}
	s.sending = len(due) > 0
	return due
}

func staleNotice(filter string) *command.Message {
	payload, _ := json.Marshal(struct { // cannot fail for these types
		Filter string `json:"filter"`
		Stale  bool   `json:"stale"`
	}{filter, true})
	return &command.Message{Topic: topic.Snapshot, Payload: payload}
}
