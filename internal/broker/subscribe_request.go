package broker

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/util/container"
)

// request is a SUBSCRIBE or UNSUBSCRIBE that was not answered yet. The "apply goroutine" below is
// the one that applies ordered commands.
type request struct {
	client        *client
	packetID      uint16
	codes         []mqtt.ReasonCode // one for each filter
	local         []int             // indexes of the filters whose subscriptions only this node keeps
	ordered       []int             // indexes of the filters whose subscriptions the state machine keeps
	undecided     []int             // the indexes in r.ordered that have no result yet; owned by the apply goroutine
	addedFor      []int             // for each filter that onUnsubscribe has appended, the index of the client's filter
	unapplied     int               // commands for r.ordered that were not applied yet; owned by the apply goroutine
	lost          bool              // one of these commands was lost (closeIfLost); owned by the apply goroutine
	size          int               // the bytes that all filters and user properties of the packet count while it waits
	kept          int32             // the bytes that publisher.snapshots counts until r.ordered is applied
	holds         bool              // see holdMessages and holdUnsent; owned by the apply goroutine
	holdEnded     atomic.Bool       // see endHold
	isUnsubscribe bool              // the packet is an UNSUBSCRIBE
	order         bool              // the user property foxmq-order asks for the position of each message
	sender        bool              // the user property foxmq-sender asks for the publisher of each message
	keyed         bool              // one of the shared subscriptions keeps each key with one subscriber
	shared        []string          // the shared subscriptions and work queues in a SUBSCRIBE
	leaves        []int             // indexes of the keyed groups in an UNSUBSCRIBE
	from          *command.Start    // the start that the user property foxmq-from asks for; nil if there is none
	progress      bool              // the user property foxmq-progress asks for progress messages; only with foxmq-from
	snapshots     []snapshot        // one for each filter if the user property foxmq-snapshot asks for them, or nil
	resync        *resyncRequest    // nil unless the request changes which filters are told that they are stale

	secondary []mqtt.Subscription // those that checkSecondary has passed

	unindexed     []string // the filters at r.undecided, for indexReplicated
	announces     bool     // a subscription gets unordered messages, so other nodes must learn of it
	delaysPublish bool     // see delayNextPublish

	observed    []string // all filters, if Hooks.Subscription wants them
	explanation explanation
	replays     []*replay // the retained messages to send for the current chunk

	// pending has the subscriptions in r.ordered. The apply goroutine owns it once a chunk
	// is submitted.
	pending []pendingSubscription
	early   *earlyReplay // nil unless they have got their retained messages during a stall

	lease *command.Lease // the lease for the claims in a SUBSCRIBE (claim.go); nil if it has none
	began time.Time      // a time before the claims were submitted

	queues   bool                // the state machine's level supports work queues
	caughtUp bool                // a queue was not found, and the request has waited for this node to catch up
	terms    *command.QueueTerms // the queue settings in the user properties; nil until readTerms has parsed them
	badTerms error

	byName map[*mqtt.Subscription]bool // the subscriptions that gave only a queue's name

	ignored map[int]byte // the QoS of denied subscriptions that SUBACK grants, by index; see ignoreDenied
}

// decided stores the reason codes that the state machine has returned for the next chunk
// of filters.
func (r *request) decided(codes []mqtt.ReasonCode) {
	for i, index := range r.undecided[:len(codes)] {
		r.codes[index] = codes[i]
		if codes[i].Failed() {
			r.client.broker.counters.RefusedFilters.Add(1)
		}
	}
	r.undecided = r.undecided[len(codes):]
}

// reason returns the reason string of SUBACK. The state machine does not say which limit it has met.
func (r *request) reason() string {
	if r.explanation.reason == "" && r.keyed && slices.Contains(r.codes, mqtt.QuotaExceeded) {
		return fmt.Sprintf("a limit or quota is reached; a foxmq-by-client or foxmq-by-topic group admits %d "+
			"subscribers, including offline ones", replica.MaxKeyedMembers)
	}
	return r.explanation.reason
}

// holdMessages stops the client's messages until SUBACK is queued. MQTT allows retained messages
// before SUBACK, but a client could not tell them from the messages of an earlier subscription.
func (r *request) holdMessages() {
	if r.holds || r.isUnsubscribe {
		return
	}
	r.holds = true
	r.client.outbox.hold()
}

// endHold lets the client's messages go on if the request holds them. Only the first call counts.
func (r *request) endHold() {
	if r.holds && !r.holdEnded.Swap(true) {
		r.client.outbox.endHold()
	}
}

// answer queues SUBACK or UNSUBACK.
func (r *request) answer() {
	r.client.observer.answered(r)
	if r.isUnsubscribe {
		sent := len(r.codes) - len(r.addedFor)
		for i, index := range r.addedFor {
			r.codes[index] = min(r.codes[index], r.codes[sent+i]) // Success if either subscription existed
		}
		r.sendAnswer(&mqtt.Unsuback{PacketID: r.packetID, Codes: r.codes[:sent]})
		if len(r.ordered) > 0 { // so this is the apply goroutine
			r.client.forgetTakers()
		}
	} else {
		r.sendAnswer(r.suback())
		r.startProgress()
	}
	r.applyResync()

	r.endHold()
	r.noteApplied()
}

// classify adds a filter's index to r.local or r.ordered, and reports whether the subscription is
// replicated.
func (r *request) classify(index int, filter string) (ordered bool) {
	shared := isShared(filter) || r.joins(filter)
	if shared && !r.isUnsubscribe {
		r.shared = append(r.shared, filter)
		r.keyed = r.keyed || topic.SpreadOf(filter) != topic.InTurns
	}

	if !r.isReplicated(filter) {
		r.local = append(r.local, index)
		return false
	}
	r.ordered = append(r.ordered, index)
	return true
}

// isReplicated reports whether the state machine keeps a subscription. It keeps shared subscriptions,
// claims and the subscriptions of persistent sessions (docs/reference/semantics.md, "Sessions"),
// except watches (isWatch).
func (r *request) isReplicated(filter string) bool {
	if isWatch(filter) && r.client.broker.supports(level.Notices) {
		return false
	}
	return r.client.persistent || isShared(filter) || r.joins(filter) || r.claims(filter)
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
	replicated func(indexes []int) (cmd command.Command) // builds the command for replicated subscriptions
}

// size returns how many bytes a chunk of filters counts while it waits.
func (steps *requestSteps) size(indexes []int) (size int) {
	for _, index := range indexes {
		size += len(steps.filter(index)) + entryOverhead
	}
	return size
}

// perform changes the local subscriptions, each chunk in one call on the apply goroutine, and
// submits the replicated ones.
func (c *client) perform(r *request, steps requestSteps) error {
	if err := c.outbox.awaitControl(); err != nil {
		return err
	}
	if len(r.local)+len(r.ordered) == 0 {
		r.answer()
		return nil
	}

	r.delayNextPublish(steps.filter)
	c.source.Pause()
	if o := c.observer; o != nil && o.hooks.Subscription != nil {
		o.awaitRoom(c.ctx)
		for i := range r.codes {
			r.observed = append(r.observed, steps.filter(i))
		}
	}

	if err := r.performEarly(steps.filter); err != nil {
		return err
	}

	// Snapshots begin when they are ordered. So do local subscriptions whose SUBACK waits for the
	// cluster, or they would hold the client's messages that long. Later requests must not overtake them.
	// Without a quorum that wait has no end, so these begin at once, and messages precede SUBACK.
	mixed := !r.isUnsubscribe && len(r.local) > 0 && len(r.ordered) > 0
	waits := mixed && !c.broker.config.State.Stalled()
	if waits || r.snapshots != nil || c.publisher.snapshots.Load() > 0 {
		err := c.orderLocal(r, steps)
		c.submitReplicated(r, steps)
		return err
	}

	for left := filterChunks(r.local, steps.filter); len(left) > 0; left = left[1:] {
		err := c.withState(func(m *replica.Machine) {
			if !mixed {
				r.holdMessages()
			}
			steps.local(left[0], m.Index())
			c.broker.localDone(r, len(left) == 1)
		})
		if err != nil {
			return err
		}
	}
	c.submitReplicated(r, steps)
	return nil
}

// submitReplicated submits one command for each chunk of the request's replicated subscriptions.
func (c *client) submitReplicated(r *request, steps requestSteps) {
	rest := filterChunks(r.ordered, steps.filter)
	r.undecided = r.ordered
	r.unindexed = container.Map(r.ordered, steps.filter)
	r.unapplied = len(rest)

	// The stream does not count the request's other filters. One byte at least is counted, so that
	// historyReading waits for the request.
	hasOthers := len(r.ordered) < len(r.codes)
	counts := r.snapshots != nil || c.persistent && (c.gapless.Load() || hasOthers)
	if len(rest) > 0 && counts {
		r.kept = int32(min(max(r.size-steps.size(r.ordered), 1), maxUnorderedSnapshots+1))
		c.publisher.snapshots.Add(r.kept)
		defer c.awaitSnapshots(maxUnorderedSnapshots) //nolint:errcheck // fails only if the connection is closing
	}

	for _, indexes := range rest {
		c.submitCommand(steps.replicated(indexes), effect.Token{Owner: r}, steps.size(indexes))
	}
}

// localDone completes a chunk of local subscriptions. After the last chunk it answers the request,
// unless some subscriptions are replicated. It queues the chunk's retained messages now, so that
// they come before newer messages.
func (d *dispatcher) localDone(r *request, last bool) {
	if last && len(r.ordered) == 0 {
		r.answer()
	}

	for _, replay := range r.replays {
		r.client.outbox.push(new(replay.mark()))
	}
	r.replays = nil

	if last && len(r.client.routes.reading) > 0 {
		r.client.startHistoryReader()
	}
	r.client.outbox.wake()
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
