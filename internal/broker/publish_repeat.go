package broker

import (
	"hash/crc32"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/util/container"
)

// A client whose PUBREC was lost sends its message again, to any node. The state does not have the
// answer, so each node remembers by itself what the latest PUBRECs of the cluster have said.

// maxPubrecs limits a pubrecLog, to 3 MiB.
const maxPubrecs = 1 << 16

// pubrec is the answer to a message at QoS 2 in a persistent session.
type pubrec struct {
	id   command.KeptID
	at   position // zero if the message has had no effect
	code mqtt.ReasonCode

	dropped effect.JobDrop
}

// pubrecLog holds the latest answers, oldest first. The apply goroutine owns it.
type pubrecLog struct {
	container.FIFO[pubrec]
	drops int // the number of answers that report a dropped job
}

// add notes the answer for a result that has a KeptID.
func (l *pubrecLog) add(r *effect.Result) {
	if l.Len() == maxPubrecs {
		l.drops -= limit.OneIf(l.First().dropped.Happened)
		l.Pop()
	}

	// Even an answer without a position must hide earlier uses of its identifier.
	answer := pubrec{id: r.KeptID, code: successCode(r), dropped: r.DroppedJob}
	if r.Outcome == effect.Applied {
		answer.at = positionOfPublish(r)
	}
	l.Push(answer)
	l.drops += limit.OneIf(answer.dropped.Happened)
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
func (pub *publisher) repeatPubrec(token effect.Token) {
	c := pub.client
	code := pub.notOrdered(token, mqtt.Success)

	// An answer that was found by foxmq-once says more.
	in := instructedBy(token)
	first, known := c.resumed.pubrecs[token.PacketID]
	saysMore := known && (c.ownPositions || first.dropped.Happened)
	if !saysMore || in != nil && in.verdict.at.index > 0 {
		c.outbox.answer(token, code)
		return
	}

	var told explanation
	if c.ownPositions {
		code = first.code
		told.properties = c.fittingPosition(token, first.at)
	}
	c.outbox.acknowledge(token, code, c.explainDrop(told, first.dropped))
	c.outbox.wake()
}

// checksumOf returns the checksum of a PUBLISH whose alias is resolved. It is stored, so it must never
// change. It covers only what stays the same in a repeat: not the properties, and not what the
// settings or hooks of a node make of the message.
func checksumOf(p *mqtt.Publish) uint32 {
	sum := crc32.ChecksumIEEE(append([]byte(p.Topic), 0))
	return max(crc32.Update(sum, crc32.IEEETable, p.Payload), 1)
}

// releaseIfReused frees a held packet identifier if it comes from a backup, or belongs to another
// message. The DUP flag proves nothing: some libraries never set it, and a new message has it if its
// first attempt was lost.
func (pub *publisher) releaseIfReused(p *mqtt.Publish) {
	c := pub.client
	held := c.resumed.checksums.Of(p.PacketID)
	differs := held != 0 && held != checksumOf(p)
	if !differs && !c.resumed.restored[p.PacketID] {
		return
	}

	c.resumed.unreleased.Remove(p.PacketID)
	c.submitCommand(&command.Release{Connection: c.number, PacketID: p.PacketID}, effect.Token{}, entryOverhead)
}
