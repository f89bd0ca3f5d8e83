package sim

import (
	"encoding/binary"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// Load has the parameters of the load: each correct node submits a transaction every Gap ns on
// average. With Bursts, it pauses now and then.
type Load struct {
	Gap    int64
	Bursts bool
	Large  int // if not 0, a share of the submissions (largeShare) is a message of so many bytes
}

const (
	largeShare = 0.04
	// A large message is cut into transactions that each take pieceSize more bytes.
	pieceSize = 900
)

// submit submits a transaction and schedules the next one.
func (h *host) submit() {
	w := h.w
	h.whenAwake(h.submitOne)
	gap := int64(w.rng.ExpFloat64() * float64(w.sc.Gap))
	if w.sc.Bursts && w.chance(0.02) {
		gap += w.between(0, 100*w.sc.Delay)
	}
	w.underLoad(gap, h.submit)
}

// submitOne submits one message, unless the node has crashed.
func (h *host) submitOne() {
	if h.crashed {
		return
	}

	h.source.submit(0)
	if w := h.w; w.sc.Large > 0 && !w.ended && w.chance(largeShare) {
		for range w.sc.Large / pieceSize {
			h.source.submit(pieceSize)
		}
	}

	if !h.stuck {
		h.driver.Submitted(h.clock())
		h.handleReady()
	}
}

// source simulates the clients of a node. After a crash they submit unanswered transactions again.
type source struct {
	host    *host
	calls   []call   // indexed by transaction.client
	queue   []uint64 // indices of the calls submitted since the node's last start, in order
	next    int      // index in queue of the next call to put into an event
	tag     uint64   // number of this run of the node (driver.Incarnation); 0 before its first event with payload
	waiting int      // number of unanswered calls
}

// call is a transaction as its client sees it.
type call struct {
	at       int64 // when it was first submitted, in virtual time
	tries    int   // how often it was submitted
	effects  int   // how often it took effect
	padding  int   // bytes that follow it in an event
	answered bool
}

func (s *source) submit(padding int) {
	s.queue = append(s.queue, uint64(len(s.calls)))
	s.calls = append(s.calls, call{at: s.host.w.now, tries: 1, padding: padding})
	s.waiting++
}

// resubmit submits unanswered transactions again after a restart of the node.
func (s *source) resubmit() {
	s.queue = s.queue[:0]
	s.next = 0
	s.tag = 0
	for i := range s.calls {
		if c := &s.calls[i]; !c.answered {
			c.tries++
			s.queue = append(s.queue, uint64(i))
		}
	}
}

// Waiting implements driver.Source.
func (s *source) Waiting() bool {
	return s.next < len(s.queue) && (s.host.correct || !s.host.w.ended)
}

// Fill implements driver.Source.
func (s *source) Fill(dst []byte, incarnation uint64, limit int) []byte {
	s.tag = incarnation
	for s.next < len(s.queue) {
		padding := s.calls[s.queue[s.next]].padding
		if len(dst)+transactionSize+padding+2*binary.MaxVarintLen16 > limit {
			break
		}

		tx := transaction{s.host.index, incarnation, uint64(s.next), s.queue[s.next]}
		dst = event.AppendTransaction(dst, tx.encode())
		if padding > 0 {
			dst = event.AppendTransaction(dst, make([]byte, padding))
		}
		s.next++
	}
	return dst
}

// answer records that a transaction was applied. Transactions from before a restart are
// not answered.
func (s *source) answer(tx transaction) {
	if c := &s.calls[tx.client]; tx.incarnation == s.tag && !c.answered {
		c.answered = true
		s.waiting--
	}
}

// rewind moves the queue back to the first transaction that was not applied. The state machine
// ignores later transactions until that one has been applied, so they must be sent again too.
func (s *source) rewind(t sequence) {
	s.next = 0
	if t.incarnation == s.tag {
		s.next = int(t.number)
	}
}
