package command

import (
	"cmp"
	"encoding/binary"
	"math"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/util/codec"
)

// Start is where a subscription begins to read the history: at the message with Index and Number.
// Messages older than Time are skipped.
type Start struct {
	Index  uint64 // 0: the oldest index in the history
	Number uint32 // the message's number among the messages of that index
	Time   int64  // event time; see package corrections
}

// AppendTo appends the position's encoding.
func (s Start) AppendTo(dst []byte) []byte {
	return codec.AppendNumbers(dst,
		s.Index,
		uint64(s.Number),
		uint64(s.Time),
	)
}

// After reports whether the position is later than the other one.
func (s Start) After(t Start) bool {
	return cmp.Or(cmp.Compare(s.Index, t.Index), cmp.Compare(s.Number, t.Number)) > 0
}

// Start reads what Start.AppendTo wrote.
func (d *Decoder) Start() Start {
	d.Check(d.Level >= level.History, "history is not supported at this machine level")
	return Start{
		Index:  d.Uvarint(),
		Number: d.Uint32(),
		Time:   int64(d.Uvarint()),
	}
}

func (d *Decoder) subscribeFrom() *Subscribe {
	from := d.Start()
	s := d.subscribe()
	s.From = &from

	if slices.ContainsFunc(s.Subscriptions, func(one Subscription) bool { return IsShared(one.Filter) }) {
		d.Fail("a shared subscription cannot read the history")
	}
	return s
}

// Past is a message from the history.
type Past struct {
	Position
	Time     int64  // on the clock of Result.Time
	ClientID string // client ID of the publisher
	Message  *Message
}

// QueuedSize returns the most bytes of Backlog.Bytes that the message takes, apart from
// subscription identifiers.
func (p *Past) QueuedSize() int64 { return int64(p.Message.Size() + limit.DeliveryOverhead) }

// Start returns the position at which reading would begin with p.
func (p *Past) Start() Start { return Start{Index: p.Index, Number: p.Number} }

// Cost returns the bytes that the message takes while it is parked.
func (p *Past) Cost() int { return limit.LevelOverhead + len(p.ClientID) + p.Message.Size() }

// AppendPast appends messages of the history. Nothing may follow them.
func AppendPast(dst []byte, messages []Past) []byte {
	var message []byte
	for _, p := range messages {
		message = p.Message.AppendTo(message[:0])
		dst = codec.AppendNumbers(dst,
			p.Index,
			uint64(p.Number),
			uint64(p.Gaps),
			uint64(p.Time),
		)
		dst = codec.AppendString(dst, p.ClientID)
		dst = binary.AppendUvarint(dst, uint64(len(message)))
		dst = append(dst, message...)
	}
	return dst
}

// Past reads the rest of the input as messages of the history. They must be in ascending order, and
// before the stream position given by the argument end.
func (d *Decoder) Past(end Start, most int) (messages []Past) {
	last := Start{Number: math.MaxUint32} // before the first message of index 1
	for d.More() {
		p := Past{Message: &Message{}}
		p.Index = d.Uvarint()
		p.Number = d.Uint32()
		p.Gaps = int64(d.Uvarint())
		p.Time = int64(d.Uvarint())
		p.ClientID = string(d.Block(math.MaxUint16))
		message := d.Block(MaxSize)

		// A message extends to the end of the input, so narrow the input to its block.
		rest := d.Rest
		d.Rest = message
		d.Message(p.Message)
		d.Rest = rest

		d.Check(p.Start().After(last), "history messages are out of order")
		d.Check(end.After(p.Start()), "a history message is beyond the end of its range")
		d.Check(len(messages) < most, "too many history messages")

		last = p.Start()
		messages = append(messages, p)
	}
	return messages
}

// MaxRecall is the maximum number of messages in a Recall.
const MaxRecall = 4096

// Recall delivers messages from the history, and moves the session's bookmark. It has no effect
// (outcome Stale) if the session's subscriptions have changed since Version. If the queue fills up,
// the bookmark stops at the first message that does not fit.
type Recall struct {
	Connection uint64
	Version    uint64 // version of the session's subscriptions, as returned by Machine.Reading
	To         Start  // Messages contains every message for the client before this position
	Near       bool   // To is near the end of the stream, so the state machine may begin to park new messages
	Messages   []Past
}

const kindRecall = 24

var recallRow = register(row{
	kinds:    kinds{kindRecall: read((*Decoder).recall)},
	price:    parsed,
	trust:    ForAnyNode,
	follower: yes,
	deadline: no,
})

func (*Recall) row() *row { return recallRow }

// ConnectionNumber implements OfConnection.
func (r *Recall) ConnectionNumber() uint64 { return r.Connection }

// Append implements Command.
func (r *Recall) Append(dst []byte) []byte {
	dst = appendHead(dst, kindRecall, r.Connection)
	dst = codec.AppendNumbers(dst, r.Version)
	dst = r.To.AppendTo(dst)
	dst = append(dst, codec.Bit(r.Near, 1))
	return AppendPast(dst, r.Messages)
}

func (d *Decoder) recall() *Recall {
	r := &Recall{
		Connection: d.Connection(),
		Version:    d.Uvarint(),
		To:         d.Start(),
		Near:       d.Bool(),
	}
	r.Messages = d.Past(r.To, MaxRecall)
	return r
}
