package txpool

import (
	"runtime"
	"slices"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// Split makes the pool cut long publishes into pieces from now on, so that other clients' transactions can go between the pieces.
// The state machine must be at a level that supports pieces.
func (p *Pool) Split() { p.splits.Store(true) }

// encodeLarge encodes a publish whose encoding takes at most the given size. It copies the payload, which comes last, in steps. A copy
// cannot be preempted, so copying several MiB at once would hold up the garbage collector, and with it every goroutine.
func encodeLarge(p replica.Publish, size int) []byte {
	payload := p.Message.Payload
	p.Message.Payload = nil
	command := p.Append(make([]byte, 0, size))
	for step := range slices.Chunk(payload, replica.PieceSize) {
		if command = append(command, step...); len(step) == replica.PieceSize {
			runtime.Gosched()
		}
	}
	return command
}

// splitting is the transaction whose pieces are being put into events. It stays at the front of its client's queue until the
// last piece, so that the client's later transactions follow it.
type splitting struct {
	next transaction // the next piece; next.split is false if there is none
	from fair.Key
}

// front returns the next transaction to put into an event. One must be waiting. The caller holds mu.
//
// The state machine reassembles only one command per member at a time. So if another long command is next, the remaining pieces of
// the current one are sent first.
func (p *Pool) front() *transaction {
	t, _ := p.waiting.Front()
	if t.split && p.splitting.next.split {
		return &p.splitting.next
	}
	return t
}

// popPiece removes the piece t, which front has returned, and returns its entry for Pool.flying, the queue of transactions that are in
// events. Only the last piece keeps the submitter's token and the bytes charged to the pool. The caller holds mu.
func (p *Pool) popPiece(t transaction) transaction {
	s, piece := &p.splitting, t.asPiece()
	if from := p.waiting.Serve(int64(len(piece.Data))); piece.Number == 0 {
		*s = splitting{next: t, from: from}
	}
	if piece.Last() {
		p.waiting.Remove(s.from, func(w *transaction) bool { return &w.command[0] == &t.command[0] })
		*s = splitting{}
		return t
	}
	s.next.piece++
	return transaction{command: t.command, split: true, piece: t.piece}
}

func (t *transaction) asPiece() replica.Piece { return replica.PieceOf(t.command, int(t.piece)) }

// size returns an upper bound on the transaction's size in an event, without its header.
func (t *transaction) size() int {
	if t.split {
		return replica.MaxPieceHead + len(t.asPiece().Data)
	}
	return len(t.command)
}

func (t *transaction) appendTo(payload, header []byte) []byte {
	if t.split {
		piece := t.asPiece()
		return event.AppendTransaction(payload, piece.AppendHead(header), piece.Data)
	}
	return event.AppendTransaction(payload, header, t.command)
}
