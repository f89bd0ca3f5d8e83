package broker

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/claims"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/util/clock"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/fair"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// A node that is cut off does not learn that the cluster has ended its clients' connections. So
// while they have claims, it keeps proving that it still belongs to the cluster: a proof is a
// command that it has submitted and then applied. Without a new proof, it closes the holders'
// connections before claims.ProofPeriod is over (docs/internals/decisions/0014-claims.md).
// The age of a proof counts from the submission of its command.
const (
	proofEvery = time.Second
	proofCheck = 250 * time.Millisecond            // how often the age of the proof is checked
	proofLasts = claims.ProofPeriod - 2*proofCheck // holders are closed at this age

	// With an older proof, no client is told that it holds a name.
	proofForGrant = proofLasts - proofEvery

	maxProofs = int32(proofLasts / proofEvery) // commands that may be under way at a time
)

// claimProof is the state of a node's proofs.
type claimProof struct {
	submitted atomic.Pointer[time.Time] // when the newest proof was submitted, or nil; written by the apply goroutine
	claims    atomic.Int64              // the claims that this node's clients hold or wait for
	wanted    pace.Signal               // raised when claims rises above 0
	untold    map[*claim]*client        // claims whose notice "held" waits for a proof; owned by the apply goroutine
}

// newerThan reports whether the proof is surely younger than the given age. It asks the wall clock
// too, since the monotonic one stops while a machine is suspended or paused.
func (p *claimProof) newerThan(age time.Duration) bool {
	at := p.submitted.Load()
	return at != nil && time.Since(*at) < age && time.Since(at.Round(0)) < age
}

// lasts reports whether holders may stay connected. Unlike newerThan, it ignores a step of the wall
// clock if that cannot have been a suspension.
func (p *claimProof) lasts() bool {
	at := p.submitted.Load()
	return at != nil && clock.Within(proofLasts, *at)
}

// keepProving submits proofs while clients have claims, and closes the holders when the proof is
// too old, until ctx ends. It does not wait for the apply goroutine or the stream, since either may
// be stuck.
func (b *Broker) keepProving(ctx context.Context) {
	var provers sync.WaitGroup
	defer provers.Wait()
	var underway atomic.Int32
	var lastTry time.Time
	var expired *time.Time // the proof whose holders have been closed
	for p := &b.proof; p.await(ctx); {
		if at := p.submitted.Load(); at != expired && !p.lasts() {
			expired = at
			b.closeHolders()
		}
		now := time.Now()
		if now.Sub(lastTry) >= proofEvery && !p.newerThan(proofEvery) && underway.Load() < maxProofs {
			lastTry = now
			underway.Add(1)
			provers.Go(func() { b.prove(ctx, now); underway.Add(-1) })
		}
	}
}

// await waits until the next check is due. It returns false if ctx has ended.
func (p *claimProof) await(ctx context.Context) bool {
	for p.claims.Load() == 0 {
		if !pace.Await(ctx, p.wanted) {
			return false
		}
	}
	return pace.Sleep(ctx, proofCheck)
}

// prove orders one command as a proof. The argument now is a time before its submission.
func (b *Broker) prove(ctx context.Context, now time.Time) {
	if _, err := b.Order(ctx, fair.Key{}, &command.Tick{}); err == nil {
		// Fails only if the node has stopped.
		_ = b.config.State.Do(func(*replica.Machine) { b.proved(now); b.wakeAll() })
	}
}

// proved records that a command has been applied that was submitted at the given time or later.
func (d *dispatcher) proved(submitted time.Time) {
	p := &d.broker.proof
	if last := p.submitted.Load(); last == nil || submitted.After(*last) {
		p.submitted.Store(&submitted)
	}
	if len(p.untold) == 0 || !p.newerThan(proofForGrant) {
		return
	}
	untold := p.untold
	p.untold = map[*claim]*client{}
	for k, c := range untold {
		d.tellClaim(c, k)
	}
}

// closeHolders closes the connections of all holders, unless a new proof has come.
func (b *Broker) closeHolders() {
	closed := container.Count(b.conns.all(), (*client).closeUnproven)
	if closed > 0 {
		b.config.Log.Warn("this node's commands are not ordered in time; closed the clients that hold claims",
			zap.Int("connections", closed))
	}
}

// closeUnproven closes the connection if the client holds a name and the proof is too old, and
// reports whether this call has closed it.
func (c *client) closeUnproven() bool {
	all := c.claiming.Load()
	if all == nil || all.held.Load() == 0 || c.broker.proof.lasts() || !c.close(cause.Busy) {
		return false
	}
	c.broker.counters.Unproven.Add(1)
	return true
}
