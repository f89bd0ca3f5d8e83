package gossip

import (
	"encoding/binary"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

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
