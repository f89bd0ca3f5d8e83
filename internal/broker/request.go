package broker

import (
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
)

// request is a SUBSCRIBE or UNSUBSCRIBE that was not answered yet.
type request struct {
	client    *client
	packetID  uint16
	codes     []mqtt.ReasonCode // one for each filter
	own       []int             // indexes of the filters with local subscriptions
	ordered   []int             // indexes of those with replicated subscriptions
	undecided []int             // the part of ordered that has no result yet; owned by the apply goroutine
	unapplied int               // chunks of ordered that were not applied yet; owned by the apply goroutine
	unmakes   bool              // it is an UNSUBSCRIBE
	order     bool              // foxmq-order: messages come with their place
	shared    []string          // the shared subscriptions and work queues in a SUBSCRIBE
	from      *replica.Start    // foxmq-from; nil if it is absent
	progress  bool              // foxmq-progress; only valid with foxmq-from
	told      explanation
	system    []systemRequest
	replays   []*replay // the retained messages to send for the current chunk
	asks      []asked   // the replicated subscriptions; owned by the apply goroutine once the first chunk is submitted

	queues   bool                // the machine level has work queues
	caughtUp bool                // the request has already waited for this node to catch up, after a queue was not found
	terms    *replica.QueueTerms // see readTerms
	badTerms error
}

// systemRequest is a replicated subscription to $SYS topics, which gets their current values after SUBACK.
type systemRequest struct {
	place  int // of the filter in the packet
	filter string
	id     uint32
}

// decided takes the machine's reason codes for the next chunk.
func (q *request) decided(codes []mqtt.ReasonCode) {
	for i, place := range q.undecided[:len(codes)] {
		if q.codes[place] = codes[i]; codes[i] >= 0x80 {
			q.client.broker.counters.refusedFilters.Add(1)
		}
	}
	q.undecided = q.undecided[len(codes):]
}

// isLast counts a chunk that was applied, and reports whether it was the last one.
func (q *request) isLast() bool {
	q.unapplied--
	return q.unapplied == 0
}

// answer queues SUBACK or UNSUBACK.
func (q *request) answer() {
	if q.unmakes {
		q.client.outbox.sendControl(&mqtt.Unsuback{PacketID: q.packetID, Codes: q.codes})
	} else {
		q.client.outbox.sendControl(q.suback())
		q.startProgress()
	}
}

// sort classifies a filter that was not refused, and reports whether its subscription is replicated. Subscriptions of persistent
// sessions and shared subscriptions are (docs/semantics.md, "Sessions").
func (q *request) sort(place int, filter string) (ordered bool) {
	shared := isShared(filter) || q.joins(filter)
	if shared && !q.unmakes {
		q.shared = append(q.shared, filter)
	}
	if !q.client.lasting && !shared {
		q.own = append(q.own, place)
		return false
	}
	q.ordered = append(q.ordered, place)
	return true
}

func isShared(filter string) bool {
	group, _, valid := topic.Parse(filter)
	return valid && group != ""
}

// work has the steps in which SUBSCRIBE and UNSUBSCRIBE differ. The functions take indexes of filters in the packet.
type work struct {
	filter func(place int) string
	own    func(places []int, m *replica.Machine)   // changes local subscriptions, on the apply goroutine
	rest   func(places []int) (cmd replica.Command) // builds the command for replicated subscriptions
}

// perform changes the local subscriptions, each chunk in one call on the apply goroutine, and submits the replicated
// ones.
func (c *client) perform(q *request, w work) error {
	if err := c.outbox.awaitControl(); err != nil {
		return err
	}
	if len(q.own)+len(q.ordered) == 0 {
		q.answer()
		return nil
	}
	c.source.pause()
	for left := filterChunks(q.own, w.filter); len(left) > 0; left = left[1:] {
		err := c.broker.config.State.Do(func(m *replica.Machine) {
			w.own(left[0], m)
			c.broker.ownDone(q, len(left) == 1)
		})
		if err != nil {
			return err
		}
	}
	return c.orderRest(q, w)
}

func (c *client) orderRest(q *request, w work) error {
	rest := filterChunks(q.ordered, w.filter)
	q.undecided, q.unapplied = q.ordered, len(rest)
	for _, places := range rest {
		size := 0
		for _, place := range places {
			size += len(w.filter(place)) + entryOverhead
		}
		if err := c.order(w.rest(places), replica.Token{Owner: q}, size); err != nil {
			return err
		}
	}
	return nil
}

// ownDone completes a chunk of local subscriptions. After the last chunk it answers the request, unless some subscriptions are
// replicated. It queues the chunk's retained messages now, so that they come before newer messages.
func (d *dispatcher) ownDone(q *request, last bool) {
	if last && len(q.ordered) == 0 {
		q.answer()
	}
	for _, r := range q.replays {
		q.client.outbox.push(new(r.mark()))
	}
	q.replays = nil
	if last && len(q.client.routes.reading) > 0 {
		q.client.startHistorian()
	}
	q.client.outbox.wake()
}
