package gossip

import (
	"encoding/binary"
	"sync"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// outgoing is a message to one or more peers. It is encoded once, by whichever sender needs it first.
type outgoing struct {
	message *event.Message
	epoch   uint64
	size    int // upper bound of the frame's length

	once  sync.Once
	frame []byte // set by once
}

func newOutgoing(m *event.Message, epoch uint64) *outgoing {
	return &outgoing{message: m, epoch: epoch, size: frameSize(m)}
}

// encoded returns the message's frame, which must not be modified.
func (o *outgoing) encoded() []byte {
	o.once.Do(func() {
		o.frame = endFrame(o.message.Append(appendEpoch(beginFrame(make([]byte, 0, o.size)), o.epoch)))
	})
	return o.frame
}

// Upper bounds of the encoded parts in bytes; see docs/wire.md.
const (
	shortVarint = 3  // of a member or a count
	longVarint  = 10 // of any 64-bit number
	idSize      = 32
	tipSize     = shortVarint + longVarint + idSize
	parentSize  = shortVarint + 2*longVarint + idSize
	voteSize    = shortVarint + longVarint + 32 + 64
	eventSize   = 1 + shortVarint + 2*longVarint + shortVarint + 8 + 1 + 32 + 64 + 5 // without parents and payload
)

// frameSize returns an upper bound of the frame's length without encoding the message.
func frameSize(m *event.Message) int {
	size := frameHeader + epochSize + 1 + 4*shortVarint + len(m.Tips)*tipSize + len(m.Want)*idSize + len(m.Votes)*voteSize
	for _, e := range m.Events {
		size += eventSize + len(e.Parents)*parentSize + len(e.Payload)
	}
	return size
}

// long reports whether the message is too large to be batched with others, and is certain to fit into a frame.
func (o *outgoing) long() bool { return o.size > batchSize && o.size <= event.MaxMessage }

// writeLong writes a long message. QUIC reads large payloads directly from their events, so no frame is built.
func (p *peer) writeLong(l *link, o *outgoing) error {
	parts := o.message.Parts(appendEpoch(beginFrame(nil), o.epoch), batchSize/2)
	length := -frameHeader
	for _, part := range parts {
		length += len(part)
	}
	binary.BigEndian.PutUint32(parts[0], uint32(length))
	for _, part := range parts {
		n, err := l.stream.Write(part)
		if p.bytesOut.Add(uint64(n)); err != nil {
			return err
		}
	}
	p.messagesOut.Add(1)
	return nil
}
