package broker

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/broker/quota"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/leaf"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// The state machine cannot tell whether a Recall has the real messages of the history. So before a
// node sends a delivery that another member has recalled, it compares it with its own history. The
// delivery keeps its number and packet identifier, which keeps QoS 2 exactly once.

const (
	// checkTurn is how long a check may read the history, or wait for it, before the next
	// check may.
	checkTurn = 20 * time.Millisecond
	// checkAhead is how many indexes a check scans to reach a message. Beyond that, it opens the
	// history anew, which reads a segment from the disk.
	checkAhead = 4096
)

// These errors say why a recalled delivery is never sent.
var (
	errForged = errors.New("the history has another message at this position")
	errErased = errors.New("the message was erased")
)

func needsCheck(w replica.Window) bool {
	return slices.ContainsFunc(w.Deliveries, func(u effect.Unfinished) bool { return u.Unchecked })
}

// check compares a window with the history, and then queues it. It has a goroutine of its own,
// because it may wait for the disk or for other members.
func (r *resumption) check(w replica.Window) {
	c := r.client
	verdicts := make([]error, 0, len(w.Deliveries))
	for len(verdicts) < len(w.Deliveries) {
		// One check runs at a time, so that all together need one processor and one segment.
		select {
		case c.broker.checking <- struct{}{}:
		case <-c.ctx.Done():
			return
		}
		verdicts = append(verdicts, checkSome(c.ctx, c.broker.config.History, w.Deliveries[len(verdicts):])...)
		<-c.broker.checking
	}

	if err := r.checkBacklog(w, verdicts); err != nil {
		c.closeUnserved(err)
		return
	}

	var missing, erased, forged uint64
	for i, err := range verdicts {
		switch u := &w.Deliveries[i]; {
		case err == nil:
			u.Unchecked = false
		case errors.Is(err, errErased):
			erased++
		case errors.Is(err, errForged) && u.Restored:
			forged++
			c.logTo(c.broker.refusals, zap.WarnLevel, "message dropped: the backup has it with false contents",
				zap.Uint64("index", u.Position.Index))
		case errors.Is(err, errForged):
			forged++
			c.logTo(c.broker.refusals, zap.WarnLevel, "message dropped: a member has queued it with false contents",
				zap.Int("member", u.RecalledBy), zap.Uint64("index", u.Position.Index))
		case r.awaitUnsubscribe(u.Message.Topic):
			missing++
		default: // the delivery stays in the session, since another node may be able to send it
			if _, gap := errors.AsType[*history.GapError](err); !gap && !errors.Is(err, errNotKept) {
				err = c.unreadableHistory(err)
			}
			c.disconnectReader(err)
			return
		}
	}
	c.recordLoss(loss.HistoryGap, missing)
	c.recordLoss(loss.MessageErased, erased)
	c.recordLoss(loss.HistoryForged, forged)

	_ = c.withState(func(*replica.Machine) { r.queue(w) }) // fails only if the node has stopped
}

// checkBacklog asks the members about the deliveries from a backlog that this node's history lacks,
// and replaces their verdicts. It fails if one may be neither sent nor dropped.
func (r *resumption) checkBacklog(w replica.Window, verdicts []error) error {
	c := r.client
	if !slices.ContainsFunc(verdicts, inconclusive) {
		return nil
	}

	var backlog replica.Backlog
	err := c.withState(func(m *replica.Machine) { backlog = c.backlogIn(m) })
	if !backlog.Exists && !backlog.Wanted {
		return err
	}

	if !c.account().Await(c.ctx, quota.PoolBacklogReaders, 1) {
		return c.ctx.Err()
	}
	defer c.account().Charge(quota.PoolBacklogReaders, -1)

	lookup := historyLookup{store: c.broker.config.History}
	var goneUntil uint64
	for i, u := range w.Deliveries {
		if !inconclusive(verdicts[i]) || u.Position.Index < goneUntil {
			continue
		}

		err := lookup.compareAnywhere(c, u.Delivery, backlog.Wanted)
		verdicts[i] = err
		switch gap, gone := errors.AsType[*history.GapError](err); {
		case gone:
			goneUntil = gap.Next - 1 // an index may lack only some of its payloads
		case !inconclusive(err), errors.Is(err, errNotKept) && !backlog.Wanted:
		case errors.Is(err, errNotKept), errors.Is(err, history.ErrUndecided), c.ctx.Err() != nil:
			return err
		default:
			return c.unreadableHistory(err)
		}
	}
	return nil
}

// inconclusive reports whether a verdict says that the history cannot tell.
func inconclusive(verdict error) bool {
	return verdict != nil && !errors.Is(verdict, errForged) && !errors.Is(verdict, errErased)
}

// awaitUnsubscribe waits until the client has left the subscriptions that read a topic from the
// history. It returns false if that takes longer than unsubscribeGrace.
func (r *resumption) awaitUnsubscribe(name string) bool {
	c := r.client
	for began := time.Now(); ; {
		left := c.outbox.hasLeftHistory(name)
		if left || time.Since(began) >= unsubscribeGrace || !pace.Sleep(c.ctx, refreshInterval) {
			return left
		}
	}
}

// checkSome checks deliveries for about checkTurn, and returns a verdict on each that it has
// finished: nil if it may be sent, errForged, errErased, or why the history cannot tell.
func checkSome(ctx context.Context, store *history.Store, deliveries []effect.Unfinished) (verdicts []error) {
	lookup := historyLookup{store: store}
	began := time.Now()

	for _, u := range deliveries {
		var err error
		if u.Unchecked {
			err = lookup.compare(ctx, u.Delivery)
		}
		if ctx.Err() != nil || errors.Is(err, context.DeadlineExceeded) { // the entry is being fetched
			break
		}
		if u.Restored && inconclusive(err) {
			err = nil
		}

		verdicts = append(verdicts, err)
		if time.Since(began) >= checkTurn {
			break
		}
	}
	return verdicts
}

// historyLookup finds messages in the history. It is fast if their positions ascend.
type historyLookup struct {
	store  *history.Store
	reader *history.Reader // nil before the first message

	index      uint64 // the index that the following fields describe
	time, gaps int64
	messages   []leaf.Item // by number
}

// compare returns nil if the history has the delivery's message at the delivery's position.
func (l *historyLookup) compare(ctx context.Context, d *effect.Delivery) error {
	if l.store == nil || !l.store.Keeps() {
		return errNotKept
	}
	at := d.Position
	if err := l.load(ctx, at.Index); err != nil {
		return err
	}
	if uint64(at.Number) >= uint64(len(l.messages)) || at.Gaps != l.gaps || d.Time != l.time-l.gaps {
		return errForged
	}

	switch item, m := &l.messages[at.Number], d.Message; {
	case !sameEnvelope(item, m):
		return errForged
	case l.store.Erased(history.MessageID{Index: at.Index, Number: at.Number}):
		return errErased
	case item.Erased: // this node's settings have left the payload out
		return &history.GapError{From: at.Index, Next: at.Index + 1}
	case !bytes.Equal(item.Payload, m.Payload) || !bytes.Equal(item.Properties, m.Properties):
		return errForged
	}
	return nil
}

// compareAnywhere is compare, but waits for an entry that is being fetched, and borrows a missing one.
func (l *historyLookup) compareAnywhere(c *client, d *effect.Delivery, wanted bool) error {
	for c.ctx.Err() == nil {
		err := l.compare(c.ctx, d)
		if gap, missing := errors.AsType[*history.GapError](err); missing && l.index != d.Position.Index {
			if err := c.borrow(l.reader, gap, wanted); err != nil {
				return err
			}
		} else if !errors.Is(err, context.DeadlineExceeded) {
			return err
		}
	}
	return c.ctx.Err()
}

// sameEnvelope reports whether a message equals an item, apart from payload and properties.
func sameEnvelope(item *leaf.Item, m *command.Message) bool {
	sameSender := m.Sender == nil || *m.Sender == command.Sender{User: item.User, ClientID: item.ClientID}
	sameExpiry := m.HasExpiry == item.HasExpiry && (!m.HasExpiry || m.Expiry == item.Expiry)
	sameFlags := m.QoS == item.QoS && m.Retain == item.Retain && !m.Direct
	return m.Topic == item.Topic && sameSender && sameExpiry && sameFlags
}

// load reads the entry of an index.
func (l *historyLookup) load(ctx context.Context, index uint64) error {
	if l.index == index {
		return nil
	}
	if l.reader == nil || index < l.reader.Index() || index > l.reader.Index()+checkAhead {
		l.reader = l.store.Read(index)
	}

	ctx, cancel := context.WithTimeout(ctx, checkTurn)
	defer cancel()
	for l.reader.Index() <= index {
		err := l.scanNext(ctx, index)
		switch {
		case err == nil:
		case l.reader.Index() < index: // it does not matter what is missing before the index
			l.reader = l.store.Read(index)
		default:
			return err
		}
	}
	return nil
}

// scanNext reads one entry, and keeps it if it has the wanted index.
func (l *historyLookup) scanNext(ctx context.Context, wanted uint64) error {
	err := l.reader.Wait(ctx)
	if errors.Is(err, context.DeadlineExceeded) && l.reader.Index() == wanted {
		// A slow disk may have delivered the segment after the deadline. Without a second look,
		// each turn would read it in vain.
		again, cancel := context.WithTimeout(context.Background(), time.Millisecond)
		defer cancel()
		err = l.reader.Wait(again)
	}
	if err != nil {
		return err
	}

	l.reader.Batch = 1
	return l.reader.Scan(func(index uint64, e *leaf.Entry) {
		if index != wanted {
			return
		}
		l.index = index
		l.time, l.gaps = e.Time, e.Gaps
		l.messages = append(l.messages[:0], e.Items...)
		l.messages = slices.DeleteFunc(l.messages, func(item leaf.Item) bool { return item.Kind != leaf.Message })
	})
}
