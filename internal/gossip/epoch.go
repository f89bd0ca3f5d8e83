package gossip

import (
	"encoding/binary"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// Messages of later epochs than the first begin with epochMark, which no other message does, and the epoch's number. So
// nodes in different epochs do not mistake each other's events for forgeries.
const epochMark = 8

// epochSize is the maximum length of what appendEpoch appends.
const epochSize = 1 + binary.MaxVarintLen64

func appendEpoch(dst []byte, epoch uint64) []byte {
	if epoch == 0 {
		return dst
	}
	return binary.AppendUvarint(append(dst, epochMark), epoch)
}

// cutEpoch splits the non-empty body of a frame into epoch and message.
func cutEpoch(body []byte) (epoch uint64, message []byte, err error) {
	if body[0] != epochMark {
		return 0, body, nil
	}
	epoch, n := binary.Uvarint(body[1:])
	if n <= 0 || epoch == 0 {
		return 0, nil, event.ErrMalformed
	}
	return epoch, body[1+n:], nil
}
