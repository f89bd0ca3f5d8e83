package broker

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/broker/quota"
	"github.com/foxmq/foxmq/internal/broker/throttle"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/leaf"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/pace"
)

const (
	// refreshInterval is how often a waiting historyReader checks whether the subscriptions
	// have changed.
	refreshInterval = 250 * time.Millisecond
	// A resumed persistent session may need a part of the history that is gone. Its client then has
	// unsubscribeGrace to unsubscribe, and is disconnected if it does not.
	unsubscribeGrace = 2 * time.Second
	// scanBytes is how much history one scan reads. joinBytes limits the last scan before the
	// switch to live messages.
	scanBytes = 24 << 10
	joinBytes = 128 << 10
	// batchBytes is how much of the history is queued at once.
	batchBytes = 512 << 10
)

// historyReader is the goroutine that serves a client's subscriptions from the history until they
// have caught up. It reads a batch whenever the client's queue is empty, so a slow client holds one
// batch and nothing else.
type historyReader struct {
	client  *client
	store   *history.Store
	reading replica.Reading // the subscriptions for which batch was read
	version uint64          // the state machine's version number of a persistent session's subscriptions
	begun   bool            // every subscription's start position has been reached by the stream
	now     int64           // the current consensus time less long outages, for the expiry of messages

	reader     *history.Reader // nil if the next call of step must open a new reader
	passed     int64           // consensus time of the last index that was scanned
	oldest     uint64          // where subscriptions that ask for the oldest available message begin
	batch      []command.Past  // messages that were read and not delivered yet
	bytes      int             // size of batch
	batchLimit int             // the most bytes that are delivered at once
	failed     error           // the error that stopped reading; it is reported after batch is delivered
	lag        throttle.Lag
	held       int // bytes charged to the node's memory limit for history readers (PoolHistoryBytes)
	wants      int // bytes of PoolHistoryBytes to wait for before reading again a batch that did not fit

	// When the last Recall, the command that queues old messages for a persistent session,
	// was submitted.
	recalled time.Time

	ordered chan int      // capacity 1: receives the number of messages that an applied Recall has sent
	pause   time.Duration // the pause after a Recall that did not send all its messages

	noRoomSince time.Time // since when all Recalls have found no room in transit; zero if the last one did

	copied []history.MessageID // the messages in the Recall that is being ordered

	acknowledged pace.Signal // raised when acknowledgements have made room in the session
	backlog      backlogState
}

// startHistoryReader starts the client's history reader unless it is running. Call it on the
// goroutine that applies ordered commands.
func (c *client) startHistoryReader() {
	if !c.routes.readsHistory {
		c.routes.readsHistory = true
		h := &historyReader{
			client:       c,
			store:        c.broker.config.History,
			batchLimit:   batchBytes,
			ordered:      make(chan int, 1),
			acknowledged: pace.NewSignal(),
		}
		c.routes.acknowledged = h.acknowledged
		h.lag.Published = c.broker.published
		h.backlog.Backlog = c.backlogIn(c.broker.machine)
		if !h.backlog.Exists {
			c.gapless.Store(true) // a resumed persistent session may read the history without a new SUBSCRIBE
		}
		c.outbox.startHelper(h.run)
	}
}

func (h *historyReader) run() {
	for more := true; more; {
		if h.backlog.Exists {
			more = h.serveBacklog()
		} else {
			more = h.serveRequested()
		}
	}
}

// serveRequested serves subscriptions with foxmq-from. It returns true if the session has a backlog
// instead by now.
func (h *historyReader) serveRequested() bool {
	c := h.client
	crowded := !c.account().Take(quota.PoolReaders, 1)
	if crowded {
		c.recordShareRefusal(quota.PoolReaders)
	} else {
		defer c.account().Charge(quota.PoolReaders, -1)
	}
	defer h.hold(0)
	for began := time.Now(); h.awaitRoom(); {
		grace := h.grace() // before refresh, which must see a request that no longer waits
		if !h.refresh() {
			return false
		}
		if h.backlog.Exists {
			return true
		}

		var err error
		switch {
		case h.store == nil || !h.store.Keeps():
			err = errNotKept
		case crowded:
			err = errReaders
		default:
			err = h.step()
		}
		if err != nil && c.persistent && time.Since(began) < grace {
			pace.Sleep(c.ctx, refreshInterval)
		} else if err != nil {
			c.disconnectReader(err)
		}
	}
	return false
}

// grace returns how long a persistent session that cannot be served stays connected. That is longer
// while a request of the client waits to be ordered, since it may be the UNSUBSCRIBE.
func (h *historyReader) grace() time.Duration {
	if h.client.publisher.snapshots.Load() > 0 {
		return unsubscribeGrace + h.client.broker.config.ConnectTimeout
	}
	return unsubscribeGrace
}

// hold sets how many bytes of the memory pool PoolHistoryBytes this reader is charged for, and
// reports whether its user's share allows that. A small batch is free and never waits; that memory
// is bounded, since each reader has one batch and PoolReaders limits the readers. The charge is
// capped at the largest share that a user can have (7/8 of the pool), so that even a huge batch can
// be delivered.
func (h *historyReader) hold(bytes int) bool {
	if bytes <= largeMessage {
		bytes = 0
	}
	return h.holdExactly(bytes)
}

// holdExactly is hold without the exception for small batches.
func (h *historyReader) holdExactly(bytes int) bool {
	c := h.client
	bytes = int(min(int64(bytes), c.broker.PoolSize(quota.PoolHistoryBytes)/8*7))
	switch more := bytes - h.held; {
	case more < 0:
		c.account().Charge(quota.PoolHistoryBytes, more)
	case more > 0 && !c.account().Take(quota.PoolHistoryBytes, more):
		return false
	}
	h.held = bytes
	return true
}

// awaitRoom waits until the client's queue is empty and PoolHistoryBytes has room for h.wants
// bytes. If the last batch was charged to that pool, it also waits until the batch is written to
// the connection. It returns false if the connection has ended.
func (h *historyReader) awaitRoom() bool {
	c := h.client
	for c.ctx.Err() == nil {
		if c.outbox.awaitEmpty(time.Second, h.held > 0) {
			h.hold(0)
			if h.hold(h.wants) {
				h.wants = 0
				return true
			}
			pace.Sleep(c.ctx, refreshInterval)
		}
		h.dropBatch()
	}
	return false
}

// dropBatch discards the messages that were read but not delivered yet. They are read again later.
func (h *historyReader) dropBatch() {
	h.reader = nil
	h.passed = 0
	h.batch = nil
	h.bytes = 0
	h.failed = nil
	h.backlog.next = 0
}

// reading returns the client's subscriptions that read the history, and for a persistent session
// their version.
func (c *client) reading(m *replica.Machine) (replica.Reading, uint64) {
	if c.persistent {
		return m.Reading(c.id)
	}
	return c.routes.reading, 0
}

// backlogIn describes the backlog of the client's session.
func (c *client) backlogIn(m *replica.Machine) replica.Backlog {
	if !c.persistent { // a later connection may have a persistent session already
		return replica.Backlog{}
	}
	return m.Backlog(c.id, max(c.account().Backlogs.Load()-1, 0))
}

// refresh loads the client's current subscriptions, and reports whether any of them still reads
// the history.
func (h *historyReader) refresh() bool {
	c := h.client
	err := c.withState(func(m *replica.Machine) {
		var reading replica.Reading
		reading, h.version = c.reading(m)
		if !slices.Equal(reading, h.reading) {
			h.reading = reading
			h.dropBatch()
		}
		h.backlog.Backlog = c.backlogIn(m)
		h.backlog.index = m.Index()
		h.begun, h.now = reading.Begun(m), m.Time()-m.Gaps()
		if !c.persistent && h.begun && len(reading) > 0 {
			h.switchToLive()
		}
		c.routes.readsHistory = len(h.reading) > 0
		if !c.routes.readsHistory {
			c.broker.progress.send(c, m)
		}
	})
	return err == nil && len(h.reading) > 0
}

// first returns the lowest index that a subscription needs.
func (h *historyReader) first() uint64 {
	first := uint64(math.MaxUint64)
	for _, b := range h.reading {
		first = min(first, max(cmp.Or(b.From.Index, h.oldest), h.store.Before(b.From.Time)))
	}
	return first
}

// open makes the reader continue at an index.
func (h *historyReader) open(index uint64) {
	if h.backlog.Exists {
		h.reader = h.store.Select(index, container.Map(h.reading, func(b replica.Behind) string { return b.Filter }))
	} else {
		h.reader = h.store.Read(index)
	}
}

// step reads and delivers a batch.
func (h *historyReader) step() error {
	if first := h.first(); h.reader == nil || h.reader.Index() < first {
		h.open(max(first, h.backlog.next))
	}
	from := h.reader.Index()
	if len(h.batch) == 0 && h.failed == nil {
		h.read()
	}
	switch {
	case len(h.batch) == 0 && h.failed != nil:
		return h.failed
	case len(h.batch) == 0 && h.reader.Index() == from && from <= h.store.Last():
		// The entry is being fetched from a peer.
		return nil
	}
	if !h.hold(h.bytes) {
		h.wants = h.bytes
		h.dropBatch()
		return nil
	}
	if h.client.persistent {
		return h.recall()
	}
	h.queue()
	return nil
}

// read fills the batch. A persistent session gets larger batches, since each of its batches must be
// ordered by the cluster.
func (h *historyReader) read() {
	c := h.client
	ctx, cancel := context.WithTimeout(c.ctx, refreshInterval)
	defer cancel()
	for more := !h.begun || h.reader.Index() <= h.store.Last(); more; {
		h.reader.Batch = min(scanBytes, h.readLimit())
		err := h.reader.Wait(ctx)
		gap, missing := errors.AsType[*history.GapError](err)
		switch {
		case missing:
			h.oldest = gap.Next
			if h.first() > gap.From { // no subscription asks for the missing part
				h.open(h.first())
				continue
			}
			h.failed = gap
		case err == nil:
			h.throttledScan()
		case ctx.Err() == nil:
			h.fail(err)
		}
		more = err == nil && c.persistent && h.failed == nil && h.readLimit() > 0 &&
			h.reader.Index() <= h.store.Last() && h.anchored() && !h.reader.ShouldYield()
	}
}

// anchored reports whether every subscription has a start index. One that asks for the oldest
// available message has none at first.
func (h *historyReader) anchored() bool {
	return !slices.ContainsFunc(h.reading, func(b replica.Behind) bool { return b.From.Index == 0 })
}

func (h *historyReader) fail(err error) { h.failed = h.client.unreadableHistory(err) }

// unreadableHistory logs an error of the disk, and returns the error that the client may see.
func (c *client) unreadableHistory(err error) error {
	c.logRefusal("cannot read the history", zap.Error(err))
	return errors.New("this node cannot read its history")
}

// scan reads the next part of the history, and adds the messages for this client to the batch.
func (h *historyReader) scan() {
	var envelope command.Message
	err := h.reader.Scan(func(index uint64, e *leaf.Entry) {
		steps := h.store.Corrections()
		h.passed = steps.Event(index, e.Time)
		for i := range e.Items {
			item := &e.Items[i]
			if item.Kind != leaf.Message || h.failed != nil {
				continue
			}
			h.lag.Scanned++
			envelope.Topic = item.Topic
			envelope.QoS = item.QoS
			p := command.Past{
				Position: command.Position{Index: index, Number: item.Number, Gaps: e.Gaps},
				Time:     e.Time - e.Gaps,
				ClientID: item.ClientID,
				Message:  &envelope,
			}
			d, matches := h.reading.Match(h.client.id, &p, steps)
			if !matches {
				continue
			}

			switch lag := h.client.broker.pastLag(steps.Steady(index, e.Time), item); {
			case !h.client.mayReceive(item.Topic, item.Properties):
				h.countSkipped(loss.ReadDenied, &d)
			case item.HasExpiry && p.Time+lag+int64(item.Expiry)*second <= h.now:
				h.countSkipped(loss.MessageExpired, &d)
			case h.store.LeavesOut(item.Topic):
				h.countSkipped(loss.HistoryGap, &d)
			case !item.Erased:
				p.Message = history.Message(item)
				p.Message.SetLag(lag)
				if d.Sender {
					p.Message.Sender = &command.Sender{User: item.User, ClientID: item.ClientID}
				}
				h.batch, h.bytes = append(h.batch, p), h.bytes+pastSize(&p)
			case h.store.Erased(history.MessageID{Index: index, Number: item.Number}):
				h.countSkipped(loss.MessageErased, &d)
			case h.backlog.Exists: // not erased on request: older settings did not store it
				h.countSkipped(loss.HistoryGap, &d)
			default:
				h.failed = &history.GapError{From: index, Next: index + 1}
			}
		}
	})
	if err != nil {
		h.fail(err)
	}
}

func pastSize(p *command.Past) int {
	size := messageSize(p.Message) + len(p.ClientID) + entryOverhead
	if s := p.Message.Sender; s != nil {
		size += len(s.User) + len(s.ClientID)
	}
	return size
}

// nextMessages removes the first messages from the batch, and returns them with the position that
// follows them.
func (h *historyReader) nextMessages() (messages []command.Past, to command.Start) {
	most := min(len(h.batch), command.MaxRecall)
	if h.backlog.Exists {
		most = h.backlog.fitting(h.batch[:most])
	}

	n, bytes := 0, 0
	for n < most && (n == 0 || bytes+pastSize(&h.batch[n]) <= h.batchLimit) {
		bytes += pastSize(&h.batch[n])
		n++
	}
	messages = h.batch[:n]
	h.batch = h.batch[n:]
	h.bytes -= bytes
	if len(h.batch) > 0 || h.failed != nil {
		to = messages[n-1].Start()
		to.Number++
		return messages, to
	}
	h.batch = messages[:0] // the next batch reuses the slice after these messages are delivered
	return messages, command.Start{Index: min(h.reader.Index(), h.store.Last()+1)}
}

// disconnectReader closes the connection with the error as its reason string.
func (c *client) disconnectReader(err error) {
	if c.closeExplained(cause.History, cause.History.Code, explain(err)) {
		if gap, ok := errors.AsType[*history.GapError](err); ok {
			c.recordLoss(loss.HistoryGap, max(gap.Next, gap.From+1)-gap.From)
		}
		c.logRefusal("reader of the history disconnected", zap.Error(err))
	}
}

// throttledScan scans the history as soon as the limit on history readers' processor time
// allows it.
func (h *historyReader) throttledScan() {
	c := h.client
	if !c.userQuota.Scanning.Take(c.ctx) {
		return
	}
	defer c.userQuota.Scanning.Release()

	c.broker.throttle.Scan(c.ctx, c.broker.config.State.Idle, &h.lag, c.persistent, func() (messages, bytes int) {
		messages = len(h.batch)
		bytes = h.bytes
		h.scan()
		h.lag.Scanned += h.reader.Skipped
		h.reader.Skipped = 0
		return len(h.batch) - messages, h.bytes - bytes
	})
}
