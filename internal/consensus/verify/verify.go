// Package verify checks the signatures of members' events and level promises. It caches the
// results, and speeds up ECDSA with precomputed tables for the members' keys.
package verify

import (
	"crypto/ecdsa"
	"crypto/sha256"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// Verifier verifies signatures, and remembers the latest valid ones so as not to verify them again.
//
// Concurrency: safe for use by many goroutines; events of several peers are verified in parallel.
type Verifier struct {
	Refused atomic.Uint64 // number of invalid signatures; the caller also counts invalid votes here

	signers  []signer // by member
	events   cache[signed]
	promises cache[[sha256.Size]byte] // hashes of valid level promises
}

// NewVerifier returns a Verifier for events of the members with these keys.
func NewVerifier(keys []*ecdsa.PublicKey) *Verifier {
	v := &Verifier{signers: make([]signer, len(keys))}
	for i, key := range keys {
		v.signers[i].key, v.signers[i].width = key, widthFor(len(keys))
	}
	return v
}

// signed identifies an event together with its signature. The id alone is not enough: a valid
// signature that was verified before must not make a forged one pass. Nor does the id always prove
// the creator: in an outline, a member can sign any id.
type signed struct {
	creator   int
	id        event.ID
	signature event.Signature
}

// batchSize is how many events a goroutine verifies at a time. That is 0.3 to 1 ms of work, enough
// to justify starting a goroutine.
const batchSize = 16

// Valid returns the events that have a valid signature, including those verified before. It reuses
// the slice. Large batches, as during catch-up, are verified on all processors.
func (v *Verifier) Valid(events []*event.Event) []*event.Event {
	if len(events) <= batchSize {
		return slices.DeleteFunc(events, v.invalid)
	}
	var next atomic.Int64
	work := func() {
		for end := int(next.Add(batchSize)); end-batchSize < len(events); end = int(next.Add(batchSize)) {
			for i := end - batchSize; i < min(end, len(events)); i++ {
				if v.invalid(events[i]) {
					events[i] = nil
				}
			}
		}
	}
	var helpers sync.WaitGroup

	// Not cores.Count: only the present processors help.
	for range min(runtime.GOMAXPROCS(0)-1, (len(events)-1)/batchSize) {
		helpers.Go(work)
	}
	work()
	helpers.Wait()
	return slices.DeleteFunc(events, func(e *event.Event) bool { return e == nil })
}

// Known counts the events whose signature has been verified recently (known). Of the other events,
// it counts those that are too old to be ordered, because their birth round is below the argument
// ancient (late).
func (v *Verifier) Known(events []*event.Event, ancient uint64) (known, late int) {
	for _, e := range events {
		switch {
		case v.events.has(signed{e.Creator, e.ID(), e.Signature}):
			known++
		case e.BirthRound < ancient:
			late++
		}
	}
	return known, late
}

// invalid reports whether the event's signature is invalid, and if so increments Refused.
func (v *Verifier) invalid(e *event.Event) bool {
	if v.verify(e) {
		return false
	}
	v.Refused.Add(1)
	return true
}

func (v *Verifier) verify(e *event.Event) bool {
	if e.Creator >= len(v.signers) {
		return false
	}
	s := signed{e.Creator, e.ID(), e.Signature}
	if v.events.has(s) {
		return true
	}
	if !v.signers[e.Creator].signed(e) {
		return false
	}
	v.events.add(s)
	return true
}

// ValidPromise reports whether a level promise was signed by its creator under the given domain.
// The state machine calls it on every node. Valid promises are cached, or a malicious member
// could keep all nodes busy by repeatedly submitting the promises of all others together with a
// forged one.
func (v *Verifier) ValidPromise(w *event.LevelPromise, domain event.Domain) bool {
	hash := sha256.Sum256(w.Append(nil))
	if v.promises.has(hash) {
		return true
	}
	if w.Creator >= len(v.signers) || !w.Verify(v.signers[w.Creator].key, domain) {
		return false
	}
	v.promises.add(hash)
	return true
}

// cacheSize is how many of the most recently added keys a cache is guaranteed to hold.
const cacheSize = 8192

// cache is a bounded set of the most recently added keys.
//
// Concurrency: safe for use by many goroutines.
type cache[K comparable] struct {
	mu     sync.Mutex
	recent map[K]bool // guarded by mu
	older  map[K]bool // guarded by mu
}

func (c *cache[K]) has(key K) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.recent[key] || c.older[key]
}

// add adds a key. If the map recent is full, it first becomes the map older, whose keys
// are dropped.
func (c *cache[K]) add(key K) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.recent) >= cacheSize || c.recent == nil {
		c.older, c.recent = c.recent, map[K]bool{}
	}
	c.recent[key] = true
}
