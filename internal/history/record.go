package history

import (
	"bytes"
	"context"

	"github.com/foxmq/foxmq/internal/ledger"
	"github.com/foxmq/foxmq/internal/replica"
)

// Record is a copy of an entry in the terms of package replica.
type Record struct {
	Index      uint64
	Time, Gaps int64   // as in replica.Result
	Event      [8]byte // the beginning of the ID of the transaction's event
	Items      []Item
}

// Item is a message or a client event.
type Item struct {
	Kind           replica.Kind // Deliver, Connected, Superseded, Ended or Dismissed
	Number         int          // unique within the index: messages count from 0, and client events follow
	Node           int
	ClientID, User string
	Message        *replica.Message // of Deliver; nil if it was erased or left out
}

var kinds = [...]replica.Kind{
	ledger.Message: replica.Deliver, ledger.Connected: replica.Connected, ledger.Superseded: replica.Superseded,
	ledger.Ended: replica.Ended, ledger.Dismissed: replica.Dismissed,
}

// Next is Wait and Scan, and returns at least one record.
func (r *Reader) Next(ctx context.Context) (records []Record, err error) {
	if err := r.Wait(ctx); err != nil {
		return nil, err
	}
	err = r.Scan(func(index uint64, e *ledger.Entry) { records = append(records, recordOf(index, e)) })
	return records, err
}

func recordOf(index uint64, e *ledger.Entry) Record {
	r := Record{Index: index, Time: e.Time - e.Gaps, Gaps: e.Gaps, Event: e.Event, Items: make([]Item, len(e.Items))}
	next := 0
	for i := range e.Items {
		from := &e.Items[i]
		r.Items[i] = Item{Kind: kinds[from.Kind], Number: int(from.Number), Node: from.Node, ClientID: from.ClientID, User: from.User}
		if from.Kind == ledger.Message {
			r.Items[i].Message, next = Message(from), int(from.Number)+1
		}
	}
	for i := range r.Items {
		if r.Items[i].Kind != replica.Deliver {
			r.Items[i].Number = next
			next++
		}
	}
	return r
}

// Message returns a copy of an item's message, or nil if it was erased or left out.
func Message(item *ledger.Item) *replica.Message {
	if item.Erased {
		return nil
	}
	return &replica.Message{
		Topic: item.Topic, Payload: bytes.Clone(item.Payload), Properties: bytes.Clone(item.Properties),
		Expiry: item.Expiry, HasExpiry: item.HasExpiry, QoS: item.QoS, Retain: item.Retain,
	}
}
