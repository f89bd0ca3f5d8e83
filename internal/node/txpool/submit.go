package txpool

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// Errors of Submit and TrySubmit.
var (
	// ErrFull: the pool is full, or holds back this client.
	ErrFull = errors.New("limit on unordered commands reached")
	// ErrStopped: the node has stopped.
	ErrStopped = errors.New("node stopped")
	// ErrTooLarge: the command is larger than any transaction may be.
	ErrTooLarge = errors.New("command too large")
)

// submit encodes a command and adds it to the pool. It calls the function acquire to reserve the
// command's bytes in the pool.
func (p *Pool) submit(from fair.Key, cmd command.Command, token effect.Token, acquire func(cost int64) error) error {
	if p.stopped.Load() {
		return ErrStopped
	}
	if size := publishSize(cmd); size >= largeCost {
		return p.submitLarge(from, cmd, token, size, acquire)
	}

	since := time.Since(p.start)
	b := buffers.Get().(*buffer)
	defer buffers.Put(b)
	b.scratch = cmd.Append(b.scratch[:0])

	cost := len(b.scratch) + transactionOverhead
	if len(b.scratch) > command.MaxSize || int64(cost) > p.room.size {
		return tooLarge(len(b.scratch))
	}
	if err := acquire(int64(cost)); err != nil {
		return err
	}

	c, connect := cmd.(*command.Connect)
	_, end := cmd.(*command.End)
	ack, report := cmd.(*command.Ack)
	p.add(from, &transaction{
		command: b.keep(from, b.scratch),
		token:   token,
		connect: connect,
		end:     end,
		lingers: mayLinger(cmd),
		report:  report && !ack.Prompt,
		cost:    int32(cost),
		work:    work(cmd),
		since:   since,

		awaitsVerdict: connect && c.AwaitsVerdict(),
	})
	return nil
}

// work returns the extra bytes that a command counts in the queue and the window. Releasing a claim
// takes as long as a small transaction, and setting or cancelling a timer several times as long. Each
// message of an atomic publish counts like a transaction.
func work(cmd command.Command) int32 {
	if p, ok := cmd.(*command.Publish); ok && p.Instructions != nil {
		in := p.Instructions
		if in.Timer != nil || in.Until.Term == command.UntilTime {
			return 3 * transactionOverhead
		}
		return int32(len(in.More)) * transactionOverhead
	}
	if end, ok := cmd.(*command.End); ok && end.Closure != nil {
		return int32(end.Closure.Held) * transactionOverhead
	}
	return 0
}

// submitLarge adds a publish of at most size bytes. It reserves the bytes in the pool before it
// encodes the publish, so that a publish that waits for room is not held in memory twice.
func (p *Pool) submitLarge(
	from fair.Key, cmd command.Command, token effect.Token, size int, acquire func(cost int64) error,
) error {
	since := time.Since(p.start)
	cost := size + transactionOverhead
	if int64(cost) > p.room.size {
		return tooLarge(size)
	}
	if err := acquire(int64(cost)); err != nil {
		return err
	}

	encoded := encodeLarge(*cmd.(*command.Publish), size)
	if len(encoded) > command.MaxSize {
		p.room.give(int64(cost))
		return tooLarge(len(encoded))
	}

	split := len(encoded) > command.PieceSize && p.splits.Load()
	p.add(from, &transaction{
		command:  encoded,
		split:    split,
		recycles: true,
		lingers:  mayLinger(cmd),
		token:    token,
		cost:     int32(cost),
		work:     work(cmd),
		since:    since,
	})
	return nil
}

func tooLarge(size int) error { return fmt.Errorf("submit %d bytes: %w", size, ErrTooLarge) }

// publishHead is an upper bound on a publish's encoded size without its topic, properties and
// payload, in bytes.
const publishHead = 64

// publishSize returns how many bytes a publish takes at most, 0 for other commands.
func publishSize(cmd command.Command) int {
	p, ok := cmd.(*command.Publish)
	if !ok {
		return 0
	}

	content := len(p.Message.Topic) + len(p.Message.Properties) + len(p.Message.Payload)
	return publishHead + p.Instructions.Size() + content
}

// Submit submits a command for the client that the argument from identifies; the node's own
// commands use a zero Key. It waits until there is room or ctx is done, but not until the command
// is ordered. The applier's Consumer later gets a effect.Result that has Own set and carries the
// token. Clients are served fairly. Commands that one goroutine submits for a client take effect in
// that order.
func (p *Pool) Submit(ctx context.Context, from fair.Key, cmd command.Command, token effect.Token) error {
	if err := p.awaitRelease(ctx, from, cmd); err != nil {
		return err
	}

	return p.submit(from, cmd, token, func(cost int64) error {
		taken := p.takeReserve(from, cost)
		if taken {
			return nil
		}
		return p.room.take(ctx, from, cost)
	})
}

// TrySubmit submits a command without waiting. It returns ErrFull if there is no room.
func (p *Pool) TrySubmit(from fair.Key, cmd command.Command, token effect.Token) error {
	return p.submit(from, cmd, token, func(cost int64) error {
		if p.holdBack(from, cmd) != nil {
			return ErrFull
		}

		taken := p.room.tryTake(from, cost)
		if !taken {
			taken = p.takeReserve(from, cost)
		}
		if !taken {
			return ErrFull
		}
		return nil
	})
}

// Stop makes later submissions fail.
func (p *Pool) Stop() { p.stopped.Store(true) }

// add queues a transaction after the client's earlier ones, and wakes the node's consensus loop,
// which takes it with Fill.
func (p *Pool) add(from fair.Key, t *transaction) {
	t.large = t.cost >= largeCost
	if tracer, ok := t.token.Owner.(Tracer); ok {
		tracer.Pooled()
	}

	mustWake := p.put(from, t)
	if mustWake {
		p.wake()
	}
}

// put queues the transaction, and reports whether the loop must be woken.
func (p *Pool) put(from fair.Key, t *transaction) bool {
	p.mu.Lock()
	defer p.mu.Unlock()

	p.bytes += int(t.cost)
	p.updateCrowded()

	kept := p.keep(from, t)
	if kept {
		return false
	}
	return p.enqueue(from, t)
}

// enqueue lets the transaction wait for an event, and reports whether the loop must be woken. The
// caller holds mu.
func (p *Pool) enqueue(from fair.Key, t *transaction) bool {
	held := p.bulk.shut() && !p.waits()
	p.mixed = !t.report || p.mixed && p.waiting.Len() > 0
	if t.end && t.work > 0 {
		p.waiting.Spread(from, int64(t.cost))
	}
	p.waiting.Push(from, *t, int64(t.cost+t.work))

	if p.linger.holds {
		return p.gather(t)
	}

	// A small transaction may overtake a large one that is held back.
	mustWake := !p.news || held && p.waits()
	p.news = true
	return mustWake
}

// maxBlock is the largest size of a block of memory that holds several encoded commands.
const maxBlock = 8 << 10

// buffer is a submitter's memory for encoding commands outside the lock.
//
// Consecutive commands of a client are stored next to each other in one block, which Fill reads far
// faster than separate allocations. Different clients never share a block: one command that waits
// long would keep the others' memory alive. Blocks double in size, so a client's blocks take at
// most three times the bytes that it has submitted in a row.
type buffer struct {
	scratch []byte
	owner   fair.Key // the client whose commands are in the current block
	block   []byte
}

var buffers = sync.Pool{New: func() any { return new(buffer) }}

// keep returns a copy of a client's command.
func (b *buffer) keep(from fair.Key, command []byte) []byte {
	if from != b.owner {
		b.owner = from
		b.block = nil
	}
	if len(command) > cap(b.block)-len(b.block) {
		b.block = make([]byte, 0, max(len(command), min(2*cap(b.block), maxBlock)))
	}

	start := len(b.block)
	b.block = append(b.block, command...)
	end := len(b.block)
	return b.block[start:end:end]
}
