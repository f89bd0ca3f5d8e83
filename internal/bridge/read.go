package bridge

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/bridge/spec"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/bridges"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/leaf"
	"github.com/foxmq/foxmq/internal/replica/loss"
	"github.com/foxmq/foxmq/internal/util/pace"
	"github.com/foxmq/foxmq/internal/util/panics"
)

// cursor reads the history, and seeks only when a scan does not continue the previous one.
type cursor struct {
	store  *history.Store
	reader *history.Reader
}

// scan waits until the history has the index `from`, calls f with the entries from there on, and
// returns the next index to read.
func (c *cursor) scan(ctx context.Context, from uint64, f func(index uint64, e *leaf.Entry)) (next uint64, err error) {
	if c.reader == nil || c.reader.Index() != from {
		c.reader = c.store.Read(from)
	}
	if err = c.reader.Wait(ctx); err == nil {
		err = c.reader.Scan(f)
	}
	return c.reader.Index(), err
}

// read fills the window (the records that wait to be sent) from the history. It runs without a
// connection too, so the position moves past entries with nothing to send.
func (o *owner) read(ctx context.Context) error {
	c := cursor{store: o.cfg.History}
	for ctx.Err() == nil {
		from, full := o.window.unread()
		if full {
			o.window.freed.Wait(ctx, time.Second)
			continue
		}

		records, next, err := o.readRecords(ctx, &c, from)
		unfinished, _ := o.window.progress()
		switch s := o.state(); {
		case s.Config != o.spec.Config: // the configuration has changed; a new runner continues with the new rules
			return errChanged
		case err == nil:
			o.window.add(from, records, next)
		case errors.Is(err, errCrashed):
			return err
		case ctx.Err() != nil, o.passLost(from, err):
		case s.Position > from:
			o.follow(s)
		case unfinished < from && o.window.delayed():
			// A failing key before a gap must not hold back the other keys after it.
			o.window.passGap(from, o.gapEnd(ctx, from))
			pace.Sleep(ctx, time.Second)
		case unfinished < from: // send all that comes before a gap, so that only the gap is skipped
			pace.Sleep(ctx, tick)
		default:
			return fmt.Errorf("read the stream: %w", err)
		}
	}
	return nil
}

// readRecords returns the records of one scan, and the next index to read.
func (o *owner) readRecords(
	ctx context.Context, c *cursor, from uint64,
) (records []*connector.Record, next uint64, err error) {
	var topic string
	at := from
	caught := panics.Catch(func() {
		next, err = c.scan(ctx, from, func(index uint64, e *leaf.Entry) {
			at = index
			topic = ""
			if len(e.Items) == 1 {
				topic = e.Items[0].Topic
			}
			records = o.appendRecords(records, index, e)
			o.countErased(index, e)
		})
	})
	if caught == nil {
		return records, next, err
	}

	// The earlier records go out first, so that an operator can skip this index alone.
	o.window.add(from, records, at)
	o.awaitEmptyWindow(ctx)

	o.crash(caught, topic, zap.Uint64("index", at))
	return nil, 0, errCrashed
}

// awaitEmptyWindow gives the records in the window one grace period to be sent.
func (o *owner) awaitEmptyWindow(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, grace)
	defer cancel()
	await(ctx, func() bool {
		_, oldest := o.window.lag()
		return oldest == nil
	})
}

// passLost reports whether an index that could not be read belongs to a rewind, which then goes on
// without it.
func (o *owner) passLost(index uint64, cause error) bool {
	lost, passed := o.window.passLost(index, cause)
	o.reportUnsent(lost)
	return passed
}

// count counts the records that do not fit into the window, so that the status can say how far the
// bridge is behind.
func (o *owner) count(ctx context.Context) {
	c := cursor{store: o.cfg.History}
	var found []uint64
	for ctx.Err() == nil {
		from, behind := o.window.uncounted()
		if !behind {
			pace.Sleep(ctx, 5*tick)
			continue
		}
		found = found[:0]
		next, err := c.scan(ctx, from, func(index uint64, e *leaf.Entry) {
			for i := range e.Items {
				item, _ := o.unwrap(&e.Items[i], e.Time)
				if _, wanted := o.wants(item); wanted {
					found = append(found, index)
				}
			}
		})

		o.window.countBeyond(found, next)
		if err != nil || next > o.cfg.History.Last() { // owner.read will report any error
			pace.Sleep(ctx, tick)
		}
	}
}

// clientEvents maps the kinds of client events to the event names and disconnect reasons that the
// EMQX broker uses.
var clientEvents = map[leaf.Kind]struct{ name, reason string }{
	leaf.Connected:  {connector.Connected, ""},
	leaf.Ended:      {connector.Disconnected, "closed"},
	leaf.Superseded: {connector.Disconnected, "takenover"},
	leaf.Dismissed:  {connector.Disconnected, "kicked"},
}

// wants reports whether the bridge sends an item, and for a message also returns the matching rule.
func (o *owner) wants(item *leaf.Item) (*spec.Out, bool) {
	if item.Kind != leaf.Message {
		return nil, slices.Contains(o.plan.Events, clientEvents[item.Kind].name)
	}
	if item.Erased || item.ClientID == o.client { // a bridge never sends what it has imported
		return nil, false
	}
	rule := o.plan.Match(item.Topic)
	return rule, rule != nil && !refusedTwice(item)
}

// countErased records the loss of the messages that the bridge would send if an operator had not
// erased them. The history also lacks the payloads of topics that no bridge wanted at their time.
func (o *owner) countErased(index uint64, e *leaf.Entry) {
	for i := range e.Items {
		item, _ := o.unwrap(&e.Items[i], e.Time)
		if !item.Erased || !o.cfg.History.Erased(history.MessageID{Index: index, Number: item.Number}) {
			continue
		}
		if item.Topic != "" && item.ClientID != o.client && o.plan.Match(item.Topic) != nil {
			o.recordLoss(loss.MessageErased, 1)
		}
	}
}

// refusedTwice reports whether a message is a dead letter of a dead letter. If bridges sent these,
// two could create new ones forever.
func refusedTwice(item *leaf.Item) bool {
	if !strings.HasPrefix(item.Topic, bridges.RefusedPrefix) {
		return false
	}

	// The first match is the bridge's.
	from := mqtt.UserProperties(history.Message(item).Properties).Get(bridges.RefusedFrom)
	return strings.HasPrefix(from, bridges.RefusedPrefix)
}

// appendRecords appends the records that the bridge sends for one entry of the stream, sorted
// by RecordID.Number.
func (o *owner) appendRecords(records []*connector.Record, index uint64, e *leaf.Entry) []*connector.Record {
	first := len(records)
	for i := range e.Items {
		item, at := o.unwrap(&e.Items[i], e.Time)
		rule, wanted := o.wants(item)
		if !wanted {
			continue
		}
		r := &connector.Record{
			ID: connector.RecordID{Index: index, Number: item.Number, Event: e.Event}, Time: time.Unix(0, at),
			Key: item.ClientID, Node: strconv.Itoa(item.Node), ClientID: item.ClientID, Username: item.User,
			Resent: strings.HasPrefix(e.Items[i].Topic, command.ResendPrefix),
		}
		if rule == nil {
			event := clientEvents[item.Kind]
			r.Event = event.name
			r.Reason = event.reason
			r.ID.Number = uint32(len(e.Items) + i) // higher than any message's number
			r.Target = o.plan.EventsTo
		} else {
			r.Message = connector.Message(*history.Message(item))

			// Earlier releases stored instructions, and another cluster would obey them.
			r.Properties = mqtt.WithoutInstructions(r.Properties)
			// Another cluster's bridge cannot name its cluster in a property if it uses MQTT 3.1.1,
			// so take the name from its client ID.
			r.Properties = connector.Fetched(r.Properties, connector.ClusterOf(item.ClientID))
			r.QoS, r.Target = rule.QoSOf(item.QoS), rule.Map(spec.Fields{Topic: item.Topic, Client: item.ClientID})
			r.WasRetained = r.Retain
			r.Retain = rule.RetainOf(r.Retain)
			o.limitAge(r, rule.MaxAge.Duration())
			if o.plan.Key == spec.ByTopic {
				r.Key = item.Topic
			}
		}
		records = append(records, r)
	}
	slices.SortFunc(records[first:], inStreamOrder)
	return records
}
