package command

import (
	"strings"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/util/codec"
)

// Import publishes a message that a bridge has received from the remote system. The outcome is
// Stale unless the submitter owns the bridge in the given Term. The outcome is Repeated if a
// condition set by Source, IfAbsent, Refresh or IfChanged is not met.
type Import struct {
	Name string
	Term uint64
	// If Source is set, the message takes effect only if Offset is above the last offset imported
	// from that source. The outcome is Full if the bridge has too many sources.
	Source string
	Offset Offset
	// With IfAbsent, the message takes effect only if its topic has no retained message, and the
	// outcome is Full if it cannot be retained. An ordinary import that cannot be retained is still
	// delivered, since its remote publisher cannot be sent an error.
	IfAbsent bool
	// If Refresh is set, the message takes effect only if that condition is met. The outcome is
	// Full if it cannot be retained, unless it deletes an older value.
	Refresh Refresh
	Since   uint64 // with Refresh: the index at which the bridge lost contact with the remote system
	// Tracked, if not 0, identifies the remote topic that retains the message. With IfChanged, the
	// message takes effect only if it differs from the last one of that topic. Both need
	// level.TrackedValues.
	Tracked   uint64
	IfChanged bool
	Message   Message

	Arrived, Expected int64 // as in Publish
}

// Offset is a position in a source of the remote system, such as a Kafka partition. Offsets are
// compared element by element.
type Offset [2]uint64

// Refresh is the condition under which a remote retained message is imported. It is never imported
// if the local one has the same payload.
type Refresh byte

// The conditions. With OneWay and TwoWay, a local message that was published during the outage (at
// Import.Since or later) is kept.
const (
	// OneWay imports the message unless it equals the last known remote value.
	OneWay Refresh = iota + 1
	// TwoWay applies to a topic that the bridge also sends. It is like OneWay, but a local publish
	// makes the last known remote value obsolete.
	TwoWay
	// OwnOnly only replaces or deletes a retained message that the bridge itself imported
	// before Import.Since.
	OwnOnly
)

const kindImport = 21

// The flags of an Import.
const (
	importIfAbsent  = 1
	importRefresh   = 3 << 1
	importTracked   = 1 << 3
	importIfChanged = 1 << 4
)

var importRow = register(row{
	kinds:    kinds{kindImport: read((*Decoder).bridgeImport)},
	price:    copied,
	trust:    ForAdministrators,
	follower: no,
	deadline: yes,
})

func (*Import) row() *row { return importRow }

// Append implements Command.
func (c *Import) Append(dst []byte) []byte {
	dst = appendArrival(dst, c.Arrived, c.Expected)
	dst = append(dst, kindImport)
	dst = codec.AppendString(dst, c.Name)
	dst = codec.AppendNumbers(dst, c.Term)
	dst = AppendOffset(dst, c.Source, c.Offset)

	flags := codec.Bit(c.IfAbsent, importIfAbsent) | byte(c.Refresh)<<1
	flags |= codec.Bit(c.Tracked != 0, importTracked) | codec.Bit(c.IfChanged, importIfChanged)
	dst = append(dst, flags)
	if c.Refresh != 0 {
		dst = codec.AppendNumbers(dst, c.Since)
	}
	if c.Tracked != 0 {
		dst = codec.AppendNumbers(dst, c.Tracked)
	}
	return c.Message.AppendTo(dst)
}

// AppendOffset appends a source and its offset.
func AppendOffset(dst []byte, source string, o Offset) []byte {
	dst = codec.AppendString(dst, source)
	return codec.AppendNumbers(dst, o[0], o[1])
}

func (d *Decoder) bridgeImport() *Import {
	d.Require(level.Bridges)

	end := byte(importIfChanged << 1)
	if d.Level < level.BridgeRefreshes {
		end = importIfAbsent << 1
	} else if d.Level < level.TrackedValues {
		end = importTracked
	}

	c := &Import{
		Name: d.bridgeName(),
		Term: d.Uvarint(),
	}
	c.Source, c.Offset = d.Offset()
	flags := d.Flags(end)
	c.IfAbsent = flags&importIfAbsent != 0
	c.Refresh = Refresh(flags & importRefresh >> 1)
	if c.Refresh != 0 {
		c.Since = d.Uvarint()
	}

	c.IfChanged = flags&importIfChanged != 0
	if flags&(importTracked|importIfChanged) != 0 {
		c.Tracked = d.Uvarint()
		d.Check(flags&importTracked != 0 && c.Tracked != 0, "no topic to track")
	}

	d.Message(&c.Message)
	if topic.IsDirect(c.Message.Topic) || strings.HasPrefix(c.Message.Topic, topic.QueuePrefix) {
		d.Fail("reserved topic") // no client could delete a retained message on such a topic
	}
	return c
}

// Offset reads what AppendOffset wrote.
func (d *Decoder) Offset() (source string, o Offset) {
	source = string(d.Block(MaxBridgeSource))
	o[0] = d.Uvarint()
	o[1] = d.Uvarint()
	return source, o
}

// ResendPrefix and a bridge's name form the topic on which a message that the bridge could not send
// is published again. Only that bridge reads the topic.
const ResendPrefix = topic.ProgramPrefix + "resend/"

// Resend retries a message that a bridge could not pass on: it atomically removes the retained copy
// at bridges.RefusedTopics(Name) + ID and publishes Message. It is an operator's command. The outcome is
// Repeated if the copy is gone, and Full or Refused as for a Publish.
type Resend struct {
	Name, ID string
	// A message for the remote system has the topic ResendPrefix + Name; the outcome is then
	// Unknown if the bridge does not send messages. The topic of a message from the remote system
	// must not begin with $.
	Message Message
}

// IsOutgoing reports whether the message is for the remote system.
func (c *Resend) IsOutgoing() bool { return c.Message.Topic == ResendPrefix+c.Name }

const kindResend = 29

var resendRow = register(row{
	kinds:    kinds{kindResend: read((*Decoder).resend)},
	price:    copied,
	trust:    ForAdministrators,
	follower: no,
	deadline: yes,
})

func (*Resend) row() *row { return resendRow }

// Append implements Command.
func (c *Resend) Append(dst []byte) []byte {
	dst = append(dst, kindResend)
	dst = codec.AppendString(dst, c.Name)
	dst = codec.AppendString(dst, c.ID)
	return c.Message.AppendTo(dst)
}

func (d *Decoder) resend() *Resend {
	d.Require(level.BridgeResends)

	const longestID = 256
	c := &Resend{
		Name: d.bridgeName(),
		ID:   string(d.Block(longestID)),
	}
	d.Message(&c.Message)

	if strings.HasPrefix(c.Message.Topic, "$") && (!c.IsOutgoing() || c.Message.Retain) {
		d.Fail("reserved topic")
	}
	return c
}
