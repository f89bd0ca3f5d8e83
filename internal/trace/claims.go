package trace

import (
	"context"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/util/pace"
)

const (
	maxRecent   = 8192
	claimEvery  = 100 * time.Millisecond
	claimWithin = time.Second // so that a hanging node cannot delay later claims until their timelines have expired
)

// claim asks another node to add its timelines (recorded steps) of some messages to a trace. The
// node that selected them sends it. It has nothing to do with the claims that MQTT clients hold
// on names.
type claim struct {
	Name string `json:"name"`
	Keys []key  `json:"keys"`
}

// expiry is the time at which an entry of Tracer.recent is dropped.
type expiry struct {
	key key
	at  time.Time
}

// Run sends claims and stops traces whose time is over, until ctx is done.
func (t *Tracer) Run(ctx context.Context) error {
	var due <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-t.wakes:
		case <-due:
		}
		claims, idle := t.expire()
		t.send(ctx, claims)
		switch {
		case t.On():
			t.graph.Watch()
			due = time.After(claimEvery)
		case !idle:
			due = time.After(linger)
		}
	}
}

func (t *Tracer) send(ctx context.Context, claims []claim) {
	ctx, cancel := context.WithTimeout(ctx, claimWithin)
	defer cancel()
	pace.Parallel(claims, func(_ int, c claim) { t.claim.Each(ctx, t.peers(), func(int) *claim { return &c }) })
}

// expire drops old recordings and timelines. It returns the claims to send, and whether nothing is
// left that could expire.
func (t *Tracer) expire() (claims []claim, idle bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.updateActive()
	for now := time.Now(); t.expiring.Len() > 0 && now.After(t.expiring.First().at); {
		t.forgetOldest()
	}
	for _, r := range t.recordings {
		if r.unclaimed != nil {
			claims, r.unclaimed = append(claims, claim{r.Name, r.unclaimed}), nil
		}
	}
	return claims, len(t.recordings)+len(t.recent) == 0
}

// remember keeps a timeline in Tracer.recent, if there is room, in case another node claims it. The
// caller holds mu.
func (t *Tracer) remember(w *Timeline) {
	if t.recentFull.Load() {
		return
	}
	// While a trace warms up (see start.go), keep half of t.recent free for the messages that the
	// trace will claim afterwards.
	for t.expiring.Len() >= maxRecent/2 && slices.ContainsFunc(t.recordings, (*recording).warmsUp) {
		t.forgetOldest()
	}
	t.recent[w.key] = w
	t.expiring.Push(expiry{w.key, time.Now().Add(linger)})
	t.recentFull.Store(t.expiring.Len() >= maxRecent)
}

func (t *Tracer) forgetOldest() {
	delete(t.recent, t.expiring.First().key)
	t.expiring.Pop()
	t.recentFull.Store(false)
}

// timelineOf returns the existing timeline of a shared key, or a new one. The caller
// holds mu.
func (t *Tracer) timelineOf(k key) *Timeline {
	for _, r := range t.recordings {
		if w := r.shared[k]; w != nil {
			return w
		}
	}
	if w := t.recent[k]; w != nil {
		return w
	}
	return &Timeline{tracer: t, key: k}
}

// claimHere handles a claim from another node: it adds this node's timelines of the named messages
// to the trace. If Tracer.recent had no room for a message, only the steps of the hashgraph event
// that carried the message are known.
func (t *Tracer) claimHere(_ context.Context, c *claim) (struct{}, error) {
	for _, k := range c.Keys[:min(len(c.Keys), maxMessages)] {
		carrier := t.graph.Carrier(k.Index)
		t.mu.Lock()
		if r := t.named(c.Name); r != nil && k.shared() {
			w := t.timelineOf(k)
			w.carriedBy(carrier)
			r.add(w)
			t.claimed.Store(max(t.claimed.Load(), k.Index))
		}
		t.mu.Unlock()
	}
	return struct{}{}, nil
}
