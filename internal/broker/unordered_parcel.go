package broker

import (
	"bytes"
	"sync/atomic"

	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/unordered"
)

// parcelSize is the size in bytes from which a parcel takes no further message.
const parcelSize = 32 << 10

// parcel holds unordered messages that have arrived together, so that none needs an allocation of
// its own. One queued message keeps the whole parcel in memory, so the limits count whole parcels.
type parcel struct {
	messages []parcelMessage
	arrived  int64 // as a value of Broker.elapsed
	size     int
	holders  atomic.Int64
}

type parcelMessage struct {
	replica.Message
	expires int64 // see session.Entry.Expires
}

// newParcel copies the messages at the given indexes, and marks them as unordered. The caller must
// release the result.
func (b *Broker) newParcel(batch []unordered.Message, wanted []int) *parcel {
	p := &parcel{messages: make([]parcelMessage, len(wanted)), arrived: b.elapsed()}
	length := 0
	for _, index := range wanted {
		m := &batch[index]
		length += len(m.Properties) + len(unorderedProperty) + len(m.Payload)
		p.size += len(m.Topic) + len(m.Sender.User) + len(m.Sender.ClientID) + entryOverhead
	}
	p.size += length

	data := make([]byte, 0, length)
	for i, index := range wanted {
		m, kept := &batch[index], &p.messages[i]
		kept.Message = m.Message
		if m.HasExpiry {
			kept.expires = max(1, p.arrived+int64(m.Expiry)*second-int64(m.Age))
		}

		start := len(data)
		data = append(data, withoutOrderProperties(m.Properties)...)
		data = append(data, unorderedProperty...)
		kept.Properties = data[start:len(data):len(data)]
		data, kept.Payload = appendCopy(data, m.Payload)
	}

	p.holders.Store(1)
	b.unordered.queued.Add(int64(p.size))
	return p
}

// withoutOrderProperties removes what a publisher's properties say about the message's order.
func withoutOrderProperties(properties []byte) []byte {
	if len(properties) == 0 || !bytes.Contains(properties, []byte("foxmq-")) {
		return properties
	}
	return withoutUnordered(withoutPosition(properties))
}

// releaseParcel releases one reference to a parcel.
func (b *Broker) releaseParcel(p *parcel) {
	if p.holders.Add(-1) == 0 {
		b.unordered.queued.Add(-int64(p.size))
	}
}
