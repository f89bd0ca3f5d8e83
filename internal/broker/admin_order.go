package broker

import (
	"context"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/timely"
	"github.com/foxmq/foxmq/internal/util/fair"
)

// Order submits commands that come from no MQTT connection, and returns their outcomes when all
// have been applied. The key from identifies the sender, since the stream shares its capacity
// fairly among senders. After an error, the commands already submitted may still take effect. Order
// works until the node stops, even after Run has returned.
func (b *Broker) Order(ctx context.Context, from fair.Key, commands ...command.Command) ([]effect.Outcome, error) {
	return b.newCall(from, nil).Order(ctx, commands...)
}

// CatchUp waits until this node has applied everything that was ordered before the call.
func (b *Broker) CatchUp(ctx context.Context) error {
	_, err := b.Order(ctx, fair.Key{}, &command.Tick{})
	return err
}

// WithDeadline returns a context whose commands have no effect once the deadline of ctx has passed.
// Below level.Deadlines, or if ctx has no deadline, it returns ctx. Call CatchUp first, or the
// commands may expire too early.
func (b *Broker) WithDeadline(ctx context.Context) context.Context {
	end, limited := ctx.Deadline()
	if !limited || !b.supports(level.Deadlines) {
		return ctx
	}

	const longest = 365 * 24 * time.Hour // keeps the sum from overflowing
	estimate := b.clock.Read()
	local := b.elapsed() + int64(min(time.Until(end), longest))
	return timely.With(ctx, max(0, estimate.Earliest(local)))
}

// adminCall receives the results of commands for which a caller waits.
type adminCall struct {
	timely.Call
	read      func(*effect.Result)
	overtaken func(command.Command) bool // see Broker.OrderImports; may be nil
}

// newCall returns a call that submits in a sender's turn. If read is not nil, the apply goroutine
// passes it each result with the outcome Applied. That may also happen after Order has failed.
func (b *Broker) newCall(from fair.Key, read func(*effect.Result)) *adminCall {
	call := &adminCall{read: read}
	call.Trust = b.appliedTrust
	call.Submit = func(ctx context.Context, cmd command.Command) error {
		b.markImport(cmd)
		return b.config.Stream.Submit(ctx, from, cmd, call.tokenOf(cmd))
	}
	return call
}

// newStoppableCall is like newCall, but the wait also ends when the broker stops.
func (b *Broker) newStoppableCall(from fair.Key, read func(*effect.Result)) *adminCall {
	call := b.newCall(from, read)
	call.Stopped = b.quit.Done()
	call.ErrStopped = context.Canceled
	return call
}

// applied dispatches the effects first, so that they are in force when the caller wakes.
func (call *adminCall) applied(d *dispatcher, r *effect.Result) {
	d.effects(r, r.Effects)
	call.finish(r)
}

func (call *adminCall) finish(r *effect.Result) {
	if call.read != nil && r.Outcome == effect.Applied {
		call.read(r)
	}
	call.Done(r.Outcome)
}

// markImport applies message-expiry to a bridge's incoming message, and sets the expected time of an
// Import. That is done just before its submission, since earlier commands may have waited for room.
func (b *Broker) markImport(cmd command.Command) {
	switch cmd := cmd.(type) {
	case *command.Before:
		b.markImport(cmd.Command)
	case *command.Resend:
		b.giveExpiry(&cmd.Message)
	case *command.Import:
		if !cmd.Message.HasExpiry {
			b.giveExpiry(&cmd.Message)
			if cmd.Message.HasExpiry {
				cmd.Arrived = b.Arrival(0)
			}
		}
		cmd.Expected = b.expected(cmd.Arrived)
	}
}

// appliedTrust returns the state machine's rules of trust, or nil if the node has stopped.
func (b *Broker) appliedTrust() (t *replica.Trust) {
	_ = b.config.State.Do(func(m *replica.Machine) { t = m.Trust() })
	return t
}
