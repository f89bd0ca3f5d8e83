package broker

import (
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/replica"
)

// tie says what a client would lose by moving to another node.
type tie uint8

const (
	untied   tie = iota
	weakTie      // its will would be published, or its subscriptions would end
	firmTie      // others would have to wait for it, or repeat its work
	tieCount     // the number of kinds
)

// tie returns what keeps a connected client on this node. It runs on the apply goroutine.
func (c *client) tie(m *replica.Machine) tie {
	// Whatever belongs to the connection and matters to other clients is a firm tie.
	isClaimant := len(c.claims()) > 0
	queued, inFlight := View{c}.Load()
	isBusyWorker := c.isWorker.Load() && queued+inFlight > 0
	if isClaimant || isBusyWorker || m.OwnsUntilDisconnect(c.id) {
		return firmTie
	}

	stored, _ := m.ViewSession(c.id)
	subscribes := len(c.routes.subscriptions) > 0 || stored.Subscriptions > 0 || c.routes.readsHistory
	if stored.Will != nil || subscribes && c.expiry == 0 {
		return weakTie
	}
	return untied
}

// canBeSentAway reports whether the client is connected over the network, and not leaving yet.
func (c *client) canBeSentAway() bool {
	return c.program == nil && c.outbox.isConnected() && !c.isLeaving()
}

// passChunk is how many clients a Pass looks at in one call of State.Do.
const passChunk = 256

// Pass sends some of the clients that were connected at its start to other nodes. Those that come
// back stay. One goroutine at a time may use it.
type Pass struct {
	broker     *Broker
	began      int64 // a value of Broker.elapsed
	breaks     tie   // the firmest tie of a client that is sent away
	candidates []*client
	spared     int
	sent       map[string]int // how many clients were sent away, by returnID
}

// NewPass chooses the clients that may move. It spares claimants, busy workers and owners of values
// that end with the connection. Unless all is true, it also spares clients with a will or with
// subscriptions that end with their connection.
func (b *Broker) NewPass(all bool) (*Pass, error) {
	var byTie [tieCount][]*client
	for chunk := range slices.Chunk(b.conns.all(), passChunk) {
		err := b.config.State.Do(func(m *replica.Machine) {
			for _, c := range chunk {
				if c.canBeSentAway() {
					t := c.tie(m)
					byTie[t] = append(byTie[t], c)
				}
			}
		})
		if err != nil {
			return nil, err
		}
	}

	p := &Pass{broker: b, began: b.elapsed(), sent: map[string]int{}}
	if all {
		p.breaks = weakTie
	}
	for t, clients := range byTie { // those that lose least go first
		if tie(t) <= p.breaks {
			p.candidates = append(p.candidates, clients...)
		} else {
			p.spared += len(clients)
		}
	}
	return p, nil
}

// LimitTo spares the clients that have no node to go to.
func (p *Pass) LimitTo(hasTarget func(Candidate) bool) {
	before := len(p.candidates)
	p.candidates = slices.DeleteFunc(p.candidates, func(c *client) bool { return !hasTarget(c.candidate()) })
	p.spared += before - len(p.candidates)
}

// Count returns how many clients may still be sent away, and how many were spared at the start.
func (p *Pass) Count() (movable, spared int) { return len(p.candidates), p.spared }

// Shed sends clients away with 0x9C, and returns how many: fewer than most only if no more can
// move. The function redirect names the server for each of them, or lets it stay.
func (p *Pass) Shed(most int, redirect Redirect) (sent int, err error) {
	for sent < most && len(p.candidates) > 0 && err == nil {
		chunk := p.candidates[:min(most-sent, len(p.candidates), passChunk)]
		p.candidates = p.candidates[len(chunk):]

		err = p.broker.config.State.Do(func(m *replica.Machine) {
			for _, c := range chunk {
				// The client may have taken a claim or a job since the start.
				if !c.canBeSentAway() || c.tie(m) > p.breaks {
					continue
				}
				if reference, leave := redirect(c.candidate()); leave {
					c.refer(reference)
					p.sent[c.returnID()]++
					sent++
				}
			}
		})
		clear(chunk)
	}
	return sent, err
}

// Returned returns how many of the clients that were sent away are connected to this node again.
func (p *Pass) Returned() (count int) {
	back := map[string]int{}
	for _, c := range p.broker.conns.all() {
		if c.since >= p.began && c.canBeSentAway() {
			back[c.returnID()]++
		}
	}

	for id, n := range back {
		count += min(n, p.sent[id])
	}
	return count
}

// returnID returns the client id with which the client would connect again. That is "" if the
// broker has assigned one, so such clients cannot be told apart.
func (c *client) returnID() string {
	if strings.HasPrefix(c.id, assignedPrefix) {
		return ""
	}
	return c.id
}
