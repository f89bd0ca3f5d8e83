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
	undecided []int             // those of them without a result; for the apply goroutine
	unapplied int               // their chunks that were not applied yet; for the apply goroutine
	unmakes   bool              // it is an UNSUBSCRIBE
	order     bool              // foxmq-order: messages come with their place
	shared    []string          // its shared filters, of a SUBSCRIBE
	from      *replica.Start    // foxmq-from; nil: there is none
	progress  bool              // foxmq-progress, beside foxmq-from
	told      explanation
	system    []systemRequest
	replays   []*replay // of the chunks so far
	asks      []asked   // the replicated subscriptions; for the apply goroutine once the first chunk is submitted

	queues   bool                // the machine level has work queues
	caughtUp bool                // it has waited for the stream to look one up
	terms    *replica.QueueTerms // see readTerms
	badTerms error
}

// systemRequest is a replicated subscription to $SYS topics, which are to be sent their current values.
type systemRequest struct {
	place  int // in the packet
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

// sort records a filter that was not refused, and reports whether its subscription is replicated: those of lasting
// sessions and shared ones are (docs/semantics.md, "Sessions").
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

// work does what a request asks for.
type work struct {
	filter func(place int) string
	own    func(places []int, m *replica.Machine)   // changes local subscriptions, on the apply goroutine
	rest   func(places []int) (cmd replica.Command) // the command for replicated ones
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

// ownDone answers the request after the last chunk, unless some subscriptions are replicated, and queues the retained
// messages of the chunk, at its index, before anything newer.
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
