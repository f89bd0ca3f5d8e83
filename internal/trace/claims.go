package trace

import (
	"context"
	"slices"
	"sync"
	"time"
)

const (
	maxRecent   = 8192
	claimEvery  = 100 * time.Millisecond
	claimWithin = time.Second // a node that hangs must not delay the claims to the others beyond linger
)

// claim asks a node to keep its steps of some messages for a trace.
type claim struct {
	Name string `json:"name"`
	Keys []key  `json:"keys"`
}

// expiry is when a recent way is forgotten.
type expiry struct {
	key key
	at  time.Time
}

// Run sends claims and ends traces in time, until ctx is done.
func (t *Tracer) Run(ctx context.Context) error {
	var due <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-t.wakes:
		case <-due:
		}
		claims, idle := t.tidy()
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
	var sending sync.WaitGroup
	for _, c := range claims {
		sending.Go(func() { t.claim.Each(ctx, t.peers(), func(int) *claim { return &c }) })
	}
	sending.Wait()
}

// tidy forgets what is old. It returns the claims to be sent, and whether nothing is left to forget.
func (t *Tracer) tidy() (claims []claim, idle bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.review()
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

// remember keeps a way for other nodes to claim, if there is room. The caller holds mu.
func (t *Tracer) remember(w *Way) {
	if t.crowded.Load() {
		return
	}
	// What a new trace will be asked for comes at the end of its warm-up and after it.
	for t.expiring.Len() >= maxRecent/2 && slices.ContainsFunc(t.recordings, (*recording).warmsUp) {
		t.forgetOldest()
	}
	t.recent[w.key] = w
	t.expiring.Push(expiry{w.key, time.Now().Add(linger)})
	t.crowded.Store(t.expiring.Len() >= maxRecent)
}

func (t *Tracer) forgetOldest() {
	delete(t.recent, t.expiring.First().key)
	t.expiring.Pop()
	t.crowded.Store(false)
}

// wayOf returns the way of an ordered message: the one that is known, or a new one. The caller holds mu.
func (t *Tracer) wayOf(k key) *Way {
	for _, r := range t.recordings {
		if w := r.ordered[k]; w != nil {
			return w
		}
	}
	if w := t.recent[k]; w != nil {
		return w
	}
	return &Way{tracer: t, key: k}
}

// claimHere keeps the ways that another node has selected. Of a message for which recent had no room, the steps of its event are left.
func (t *Tracer) claimHere(_ context.Context, c *claim) (struct{}, error) {
	for _, k := range c.Keys[:min(len(c.Keys), maxMessages)] {
		carrier := t.graph.Carrier(k.Index)
		t.mu.Lock()
		if r := t.named(c.Name); r != nil && k.Index != 0 {
			w := t.wayOf(k)
			w.carriedBy(carrier)
			r.add(w)
			t.claimed.Store(max(t.claimed.Load(), k.Index))
		}
		t.mu.Unlock()
	}
	return struct{}{}, nil
}
