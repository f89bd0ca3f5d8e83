package broker

import (
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/util/container"
)

// A client whose PUBREC was lost sends its message again, to any node. The state has only the packet
// identifier, so each node remembers by itself what the latest PUBRECs of the cluster have said.

// maxPubrecs limits a pubrecLog, to 3 MiB.
const maxPubrecs = 1 << 16

// pubrec is the answer to a message at QoS 2 in a persistent session.
type pubrec struct {
	id   replica.KeptID
	at   position // zero if the message has had no effect
	code mqtt.ReasonCode
}

// pubrecLog holds the latest answers, oldest first. The apply goroutine owns it.
type pubrecLog struct{ container.FIFO[pubrec] }

// add notes the answer for a result that has a KeptID.
func (l *pubrecLog) add(r *replica.Result) {
	if l.Len() == maxPubrecs {
		l.Pop()
	}

	// Even an answer without a position must hide earlier uses of its identifier.
	answer := pubrec{id: r.KeptID, code: successCode(r)}
	if r.Outcome == replica.Applied {
		answer.at = positionOfPublish(r)
	}
	l.Push(answer)
}

// find returns the latest answer for each of a session's packet identifiers, as far as it has them.
func (l *pubrecLog) find(session uint64, ids replica.PacketIDs) map[uint16]pubrec {
	found := map[uint16]pubrec{}
	for i, wanted := l.Len()-1, ids.Len(); i >= 0 && len(found) < wanted; i-- {
		p := l.At(i)
		if p.id.Session != session || !ids.Has(p.id.PacketID) {
			continue
		}
		if _, hasLater := found[p.id.PacketID]; !hasLater {
			found[p.id.PacketID] = *p
		}
	}
	return found
}

// repeatPubrec answers a message for which isDuplicate holds.
func (pub *publisher) repeatPubrec(token replica.Token) {
	c := pub.client
	code := pub.notOrdered(token, mqtt.Success)

	// An answer that was found by foxmq-once says more.
	in := instructedBy(token)
	first, known := c.resumed.pubrecs[token.PacketID]
	if !known || in != nil && in.verdict.at.index > 0 {
		c.outbox.answer(token, code)
		return
	}

	c.outbox.acknowledge(token, first.code, explanation{properties: c.fittingPosition(token, first.at)})
	c.outbox.wake()
}
