package broker

import (
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
)

// request is a SUBSCRIBE or UNSUBSCRIBE that was not answered yet. The "apply goroutine" below is
// the one that applies ordered commands.
type request struct {
	client        *client
	packetID      uint16
	codes         []mqtt.ReasonCode // one for each filter
	local         []int             // indexes of the filters whose subscriptions only this node keeps
	ordered       []int             // indexes of the filters whose subscriptions the state machine keeps
	undecided     []int             // the indexes in q.ordered that have no result yet; owned by the apply goroutine
	addedFor      []int             // for each filter that onUnsubscribe has appended, the index of the client's filter
	unapplied     int               // commands for q.ordered that were not applied yet; owned by the apply goroutine
	size          int               // the bytes that all filters and user properties of the packet count while it waits
	kept          int32             // the bytes that publisher.snapshots counts until q.ordered is applied
	isUnsubscribe bool              // the packet is an UNSUBSCRIBE
	order         bool              // the user property foxmq-order asks for the position of each message
	sender        bool              // the user property foxmq-sender asks for the publisher of each message
	shared        []string          // the shared subscriptions and work queues in a SUBSCRIBE
	from          *replica.Start    // the start that the user property foxmq-from asks for; nil if there is none
	progress      bool              // the user property foxmq-progress asks for progress messages; only with foxmq-from
	snapshots     []snapshot        // one for each filter if the user property foxmq-snapshot asks for them, or nil

	observed    []string // all filters, if Hooks.Subscription wants them
	explanation explanation
	replays     []*replay // the retained messages to send for the current chunk

	// pending has the subscriptions in q.ordered. The apply goroutine owns it once a chunk
	// is submitted.
	pending []pendingSubscription

	lease *replica.Lease // the lease for the claims in a SUBSCRIBE (claim.go); nil if it has none
	began time.Time      // a time before the claims were submitted

	queues   bool                // the state machine's level supports work queues
	caughtUp bool                // a queue was not found, and the request has waited for this node to catch up
	terms    *replica.QueueTerms // the queue settings in the user properties; nil until readTerms has parsed them
	badTerms error
}

// decided stores the reason codes that the state machine has returned for the next chunk
// of filters.
func (q *request) decided(codes []mqtt.ReasonCode) {
	for i, index := range q.undecided[:len(codes)] {
		q.codes[index] = codes[i]
		if codes[i].Failed() {
			q.client.broker.counters.RefusedFilters.Add(1)
		}
	}
	q.undecided = q.undecided[len(codes):]
}

// answer queues SUBACK or UNSUBACK.
func (q *request) answer() {
	q.client.observer.answered(q)
	if q.isUnsubscribe {
		sent := len(q.codes) - len(q.addedFor)
		for i, index := range q.addedFor {
			q.codes[index] = min(q.codes[index], q.codes[sent+i]) // Success if either subscription existed
		}
		q.client.outbox.sendControl(&mqtt.Unsuback{PacketID: q.packetID, Codes: q.codes[:sent]})
	} else {
		q.client.outbox.sendControl(q.suback())
		q.startProgress()
	}
}

// classify adds a filter's index to q.local or q.ordered, and reports whether the subscription is
// replicated. Shared subscriptions, claims and the subscriptions of persistent sessions are
// replicated (docs/reference/semantics.md, "Sessions"), except watches (isWatch).
func (q *request) classify(index int, filter string) (ordered bool) {
	shared := isShared(filter) || q.joins(filter)
	if shared && !q.isUnsubscribe {
		q.shared = append(q.shared, filter)
	}

	replicated := q.client.persistent || shared || q.claims(filter)
	if !replicated || isWatch(filter) && q.client.broker.supports(level.Notices) {
		q.local = append(q.local, index)
		return false
	}
	q.ordered = append(q.ordered, index)
	return true
}

func isShared(filter string) bool {
	group, _, valid := topic.Parse(filter)
	return valid && group != ""
}

// requestSteps holds the functions that differ between SUBSCRIBE and UNSUBSCRIBE. They take indexes
// of filters in the packet.
type requestSteps struct {
	filter     func(index int) string
	local      func(indexes []int, index uint64)         // changes local subscriptions, on the apply goroutine
	replicated func(indexes []int) (cmd replica.Command) // builds the command for replicated subscriptions
}

// size returns how many bytes a chunk of filters counts while it waits.
func (w *requestSteps) size(indexes []int) (size int) {
	for _, index := range indexes {
		size += len(w.filter(index)) + entryOverhead
	}
	return size
}

// perform changes the local subscriptions, each chunk in one call on the apply goroutine, and
// submits the replicated ones.
func (c *client) perform(q *request, w requestSteps) error {
	if err := c.outbox.awaitControl(); err != nil {
		return err
	}
	if len(q.local)+len(q.ordered) == 0 {
		q.answer()
		return nil
	}

	c.source.Pause()
	if o := c.observer; o != nil && o.hooks.Subscription != nil {
		o.awaitRoom(c.ctx)
		for i := range q.codes {
			q.observed = append(q.observed, w.filter(i))
		}
	}

	// Snapshots begin when they are ordered. Later requests must not overtake them.
	if q.snapshots != nil || c.publisher.snapshots.Load() > 0 {
		err := c.orderLocal(q, w)
		c.submitReplicated(q, w)
		return err
	}

	for left := filterChunks(q.local, w.filter); len(left) > 0; left = left[1:] {
		err := c.broker.config.State.Do(func(m *replica.Machine) {
			w.local(left[0], m.Index())
			c.broker.localDone(q, len(left) == 1)
		})
		if err != nil {
			return err
		}
	}
	c.submitReplicated(q, w)
	return nil
}

// submitReplicated submits one command for each chunk of the request's replicated subscriptions.
func (c *client) submitReplicated(q *request, w requestSteps) {
	rest := filterChunks(q.ordered, w.filter)
	q.undecided = q.ordered
	q.unapplied = len(rest)

	// The stream does not count the request's other filters. One byte at least is counted, so that
	// historyReading waits for the request.
	hasOthers := len(q.ordered) < len(q.codes)
	counts := q.snapshots != nil || c.persistent && (c.gapless.Load() || hasOthers)
	if len(rest) > 0 && counts {
		q.kept = int32(min(max(q.size-w.size(q.ordered), 1), maxUnorderedSnapshots+1))
		c.publisher.snapshots.Add(q.kept)
		defer c.awaitSnapshots(maxUnorderedSnapshots) //nolint:errcheck // fails only if the connection is closing
	}

	for _, indexes := range rest {
		c.submitCommand(w.replicated(indexes), replica.Token{Owner: q}, w.size(indexes))
	}
}

// localDone completes a chunk of local subscriptions. After the last chunk it answers the request,
// unless some subscriptions are replicated. It queues the chunk's retained messages now, so that
// they come before newer messages.
func (d *dispatcher) localDone(q *request, last bool) {
	if last && len(q.ordered) == 0 {
		q.answer()
	}

	for _, replay := range q.replays {
		q.client.outbox.push(new(replay.mark()))
	}
	q.replays = nil

	if last && len(q.client.routes.reading) > 0 {
		q.client.startHistoryReader()
	}
	q.client.outbox.wake()
}

// A packet with many filters is handled in chunks, as if several packets had come [MQTT-3.8.4-5].
// Each chunk is one call on the apply goroutine, or one transaction, so other clients wait for one
// chunk at most.
const (
	chunkFilters = 256
	chunkBytes   = 64 << 10 // total length of the filters; the last filter may exceed it
)

// filterChunk counts the filters in a chunk.
type filterChunk struct{ filters, bytes int }

// add adds a filter, or reports false if the chunk is full.
func (c *filterChunk) add(filter string) bool {
	if c.filters == chunkFilters || c.bytes >= chunkBytes {
		return false
	}
	c.filters++
	c.bytes += len(filter)
	return true
}

// filterChunks splits indexes of filters in a packet into chunks.
func filterChunks(indexes []int, filter func(index int) string) (chunks [][]int) {
	var chunk filterChunk
	begin := 0
	for i, index := range indexes {
		f := filter(index)
		added := chunk.add(f)
		if !added {
			chunks = append(chunks, indexes[begin:i])
			begin = i
			chunk = filterChunk{}
			chunk.add(f)
		}
	}

	if begin < len(indexes) {
		chunks = append(chunks, indexes[begin:])
	}
	return chunks
}
