package broker

import (
	"encoding/json"
	"strings"

	"github.com/foxmq/foxmq/internal/broker/session"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/claims"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
)

// A watch is a subscription below $foxmq/holder/ or $foxmq/presence/. It gets the present values as
// if they were retained, and then each change. Its messages are never stored in a session (see
// notice.go), so a persistent session misses the changes between two connections.

// updateSize is how many bytes an update counts in a client's queue before its message is made.
const updateSize = 32

type holderPayload struct {
	Name   string `json:"name"`
	Holder string `json:"holder"` // the client id
	User   string `json:"user"`
	Token  uint64 `json:"token"`
}

type presencePayload struct {
	Client string `json:"client"`
	User   string `json:"user"`
	Node   int    `json:"node"`
}

// watched is the value of a watched topic at a position of the stream. All clients share it.
type watched struct {
	topic   string
	value   any // nil: the name is vacant, or the client has gone
	at      position
	payload []byte // value as JSON, made on first use
}

// update is a value that is due to one client.
type update struct {
	*watched
	ids           []uint32
	order, retain bool
}

func isWatch(filter string) bool {
	return strings.HasPrefix(filter, topic.HolderPrefix) || strings.HasPrefix(filter, topic.PresencePrefix)
}

// trieFor returns the trie for a local subscription. Watches have their own, so that a wider filter
// such as $foxmq/# never matches.
func (d *dispatcher) trieFor(filter string) *topic.Trie[*client, subscription] {
	if isWatch(filter) {
		return &d.watches
	}
	return &d.trie
}

// tellWatchers queues the changes of a transaction for the clients that watch them. It runs after
// the transaction's messages are queued, so a watcher gets a client's will before it learns that
// the client has gone.
func (d *dispatcher) tellWatchers(r *effect.Result) {
	at := position{index: r.Index, time: r.Time + r.Gaps}
	for i := range r.Effects {
		switch e := &r.Effects[i]; e.Kind { // Superseded is left out, since Connected always follows it
		case effect.Connected:
			d.matchWatches(&watched{
				topic: topic.Presence(e.ClientID),
				value: presencePayload{e.ClientID, e.User, e.Conn.Node},
				at:    at,
			})
		case effect.Ended, effect.Dismissed:
			d.matchWatches(&watched{topic: topic.Presence(e.ClientID), at: at})
		}
	}

	for i := range r.Claims {
		if e := &r.Claims[i]; e.Kind == effect.HolderChanged {
			w := &watched{topic: topic.HolderPrefix + e.Name, at: at}
			if e.Token != 0 {
				w.value = holderPayload{e.Name, e.ClientID, e.User, e.Token}
			}
			d.matchWatches(w)
		}
	}

	d.flushUpdates()
}

// mostUpdates bounds dispatcher.updates. Only the clients' queues have limits, and a node's death makes
// an update for each of its clients and each watcher.
const mostUpdates = 1 << 16

// flushUpdates moves d.updates to the clients' queues.
func (d *dispatcher) flushUpdates() {
	for c, updates := range d.updates {
		d.queueUpdates(c, updates)
	}
	d.updates = nil
	d.updateCount = 0
}

// matchWatches adds a value to d.updates, once for each client that watches its topic.
func (d *dispatcher) matchWatches(w *watched) {
	if w.topic == "" {
		return
	}

	d.serial++
	d.hits = d.hits[:0]
	d.from = ""
	d.watches.Match(w.topic, d.onMatch)

	if len(d.hits) > 0 && d.updates == nil {
		d.updates = map[*client][]update{}
	}
	for _, c := range d.hits {
		h := &c.routes.hit
		d.updates[c] = append(d.updates[c], update{w, h.ids, h.order, h.retain})
	}
	d.updateCount += len(d.hits)
	clear(d.hits)

	if d.updateCount >= mostUpdates {
		d.flushUpdates()
	}
}

// queueUpdates queues the updates of one transaction. If they are many, as after a node's death, it
// queues a placeholder instead, and the client gets them at its own pace.
func (d *dispatcher) queueUpdates(c *client, updates []update) {
	defer d.wakeLater(c)

	// With very many watchers, each has only a few updates at a time.
	partial := d.updateCount >= mostUpdates && len(updates) > 1
	if len(updates) <= replayBatch && !partial {
		for _, u := range updates {
			if e, ok := u.entry(c); ok {
				c.outbox.push(&e)
			}
		}
		return
	}

	feed := func(*replica.Machine) (batch []session.Entry[outgoing], more bool) {
		for bytes, steps := 0, replayBatch; len(updates) > 0 && bytes < replayBytes && steps > 0; steps-- {
			if e, ok := updates[0].entry(c); ok {
				batch = append(batch, e)
				bytes += e.Size
			}
			updates = updates[1:]
		}
		return batch, len(updates) > 0
	}
	mark := (&replay{feed: feed}).mark()
	mark.Size += len(updates) * updateSize
	c.outbox.push(&mark)
}

// entry returns the queue entry of an update. Ok is false if the client may not or cannot get it.
func (u update) entry(c *client) (e session.Entry[outgoing], ok bool) {
	if c.checkDeliveries.Load() && !c.standing().rights.MayReceive(c.user, c.id, u.topic) {
		c.denyDelivery(u.topic)
		return e, false
	}
	if c.withholdsText(u.topic, nil) {
		return e, false
	}

	if u.value != nil && u.payload == nil {
		u.payload, _ = json.Marshal(u.value) // cannot fail for these types
	}
	m := &command.Message{Topic: u.topic, Payload: u.payload, Retain: u.retain}
	if u.order {
		m.Properties = u.at.properties(m)
	}
	return c.noticeEntry(m, u.ids)
}

// replayWatch returns the replay of the values that a watch finds when it begins at the index. Like
// a replay of retained messages, it skips the values that have changed since, because the client
// gets these as changes.
func (d *dispatcher) replayWatch(c *client, filter string, index uint64) *replay {
	s := c.routes.subscriptions[filter]
	after := ""
	began := d.times.time + d.times.gaps
	u := update{ids: idList(s.id), order: s.order, retain: true}

	return &replay{feed: func(m *replica.Machine) (batch []session.Entry[outgoing], more bool) {
		if _, known := c.routes.subscriptions[filter]; !known { // the client has unsubscribed meanwhile
			return nil, false
		}

		bytes := 0
		steps := replaySteps
		add := func(name string, value any, since uint64) bool {
			if since > index {
				return true
			}
			u.watched = &watched{topic: name, value: value, at: position{index: index, time: began}}
			if e, ok := u.entry(c); ok {
				batch = append(batch, e)
				bytes += e.Size
			}
			return len(batch) < replayBatch && bytes < replayBytes
		}

		if strings.HasPrefix(filter, topic.HolderPrefix) {
			after, more = m.SomeClaims(filter, after, &steps, func(v claims.View) bool {
				if v.Token == 0 { // the name is vacant
					return true
				}
				return add(topic.HolderPrefix+v.Name, holderPayload{v.Name, v.ClientID, v.User, v.Token}, v.Index)
			})
		} else {
			after, more = m.SomePresent(filter, after, &steps, func(p replica.Presence) bool {
				return add(topic.Presence(p.ClientID), presencePayload{p.ClientID, p.User, p.Node}, p.Index)
			})
		}
		return batch, more
	}}
}
