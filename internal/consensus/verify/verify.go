// Package verify verifies what other members have signed, and remembers that.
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
	Refused atomic.Uint64 // invalid signatures; the caller adds those of votes

	signers []signer // by member
	events  memory[signed]
	words   memory[[sha256.Size]byte] // hashes
}

// NewVerifier returns a Verifier for events of the members with these keys.
func NewVerifier(keys []*ecdsa.PublicKey) *Verifier {
	v := &Verifier{signers: make([]signer, len(keys))}
	for i, key := range keys {
		v.signers[i].key, v.signers[i].width = key, widthFor(len(keys))
	}
	return v
}

// signed identifies an event together with its signature. The id alone is not enough: a valid signature that was verified
// before must not make a forged one pass.
type signed struct {
	id        event.ID
	signature event.Signature
}

// share is how many events one goroutine verifies, 0.3 to 1 ms of work, before another is worth its start.
const share = 16

// Valid returns those of the events that their creators signed, also if they were verified before. It reuses the slice. A
// node that catches up gets many events at once, which all processors verify.
func (v *Verifier) Valid(events []*event.Event) []*event.Event {
	if len(events) <= share {
		return slices.DeleteFunc(events, v.refuses)
	}
	good := make([]bool, len(events))
	var next atomic.Int64
	work := func() {
		for end := int(next.Add(share)); end-share < len(events); end = int(next.Add(share)) {
			for i := end - share; i < min(end, len(events)); i++ {
				good[i] = !v.refuses(events[i])
			}
		}
	}
	var helpers sync.WaitGroup
	for range min(runtime.GOMAXPROCS(0)-1, (len(events)-1)/share) {
		helpers.Go(work)
	}
	work()
	helpers.Wait()
	kept := events[:0]
	for i, e := range events {
		if good[i] {
			kept = append(kept, e)
		}
	}
	return kept
}

// Known returns how many of the events were verified before and are remembered, and how many of the others were born in a
// round before ancient.
func (v *Verifier) Known(events []*event.Event, ancient uint64) (known, late int) {
	for _, e := range events {
		switch {
		case v.events.has(signed{e.ID(), e.Signature}):
			known++
		case e.BirthRound < ancient:
			late++
		}
	}
	return known, late
}

// refuses reports whether the event's signature is invalid, and counts it then.
func (v *Verifier) refuses(e *event.Event) bool {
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
	s := signed{e.ID(), e.Signature}
	if v.events.has(s) {
		return true
	}
	if !v.signers[e.Creator].signed(e) {
		return false
	}
	v.events.add(s)
	return true
}

// Word reports whether a word was signed by its creator under that domain. The machine calls it, so without the memory a malicious
// member could keep all processors busy by submitting the words of all others again and again, with one forged.
func (v *Verifier) Word(w *event.Word, domain event.Domain) bool {
	hash := sha256.Sum256(w.Append(nil))
	if v.words.has(hash) {
		return true
	}
	if w.Creator >= len(v.signers) || !w.Verify(v.signers[w.Creator].key, domain) {
		return false
	}
	v.words.add(hash)
	return true
}
