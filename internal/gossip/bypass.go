package gossip

import (
	"context"
	"crypto/ecdsa"
	"fmt"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/foxmq/foxmq/internal/gossip/flow"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// MaxBypassFrame limits a frame on a [Bypass], in bytes.
const MaxBypassFrame = 2 << 20

// bypassChunk is how many bytes are written to a bypass with one call at most.
const bypassChunk = 256 << 10

// BypassPeer is the node at the other end of a [Bypass]. It has proved its key.
type BypassPeer struct {
	Number   int
	Key      *ecdsa.PublicKey
	Follower bool
}

// Bypass carries frames that need no agreed order between two nodes, in both directions. They arrive
// complete and in order until the bypass ends. They yield to all else on the connection, and a
// reader that stalls holds up only the bypass.
//
// One goroutine may call Send, and one Receive. Any may call the other methods.
type Bypass struct {
	peer   BypassPeer
	link   *link
	credit int // how many unread bytes the peer may have here
	bypassStreams

	read       atomic.Uint64 // bytes of framesIn
	reported   atomic.Uint64 // read, in the last receipt
	reportStep atomic.Uint64 // receipt.Step of the peer
	receiptDue pace.Signal   // wakes sendReceipts
	hasRoom    pace.Signal   // wakes Send
	hasBacklog pace.Signal   // wakes watchBacklog

	spreader flow.Spreader // only Send uses it
	joined   []byte        // small frames that are written together; only Send uses it
	received []byte        // the latest frame; only Receive uses it

	mu     sync.Mutex
	flow   flow.Bypass // guarded by mu
	step   int         // receipt.Step of this node; guarded by mu
	theirs receipt     // the peer's latest; guarded by mu
}

// bypassStreams are the one-way streams of a bypass. Receipts have their own, so that they never
// wait behind frames.
type bypassStreams struct {
	framesOut, receiptsOut *quic.SendStream
	framesIn, receiptsIn   *quic.ReceiveStream
}

// Peer returns the node at the other end.
func (b *Bypass) Peer() BypassPeer { return b.peer }

// Close ends the bypass at both ends, so that Send and Receive fail.
func (b *Bypass) Close() { b.abort() }

// Paced reports whether Send is slowed because the link shows a queue. Otherwise Send waits only for
// the processors, the route and the peer's reader.
func (b *Bypass) Paced() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.flow.Paced(time.Now())
}

// BatchSize returns how many bytes Send can take without a long wait. It accepts more.
func (b *Bypass) BatchSize() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return min(max(b.flow.Limit(time.Now())/2, smallestPacket), bypassChunk)
}

// Receive returns the next frame, which is valid until the next call. After an error the bypass
// is unusable.
func (b *Bypass) Receive() ([]byte, error) {
	r := (*confirmingReader)(b)
	length, err := readLength(r, MaxBypassFrame)
	if err != nil {
		return nil, err
	}
	if length > b.credit { // too much memory to keep for this peer
		return readBody(r, length, b.credit)
	}

	b.received = slices.Grow(b.received[:0], length)[:length]
	if _, err = io.ReadFull(r, b.received); err != nil {
		return nil, fmt.Errorf("read frame: %w", err)
	}
	return b.received, nil
}

// Send sends frames of 1 to [MaxBypassFrame] bytes, and does not keep them. It waits until the link
// has room. After an error the bypass is unusable.
func (b *Bypass) Send(frames ...[]byte) error {
	for _, frame := range frames {
		if len(frame) == 0 || len(frame) > MaxBypassFrame {
			return &frameError{len(frame), MaxBypassFrame}
		}

		// A header goes with the start of its frame, or it might get a packet of its own.
		b.joined = appendLength(b.joined, len(frame))
		copied := min(len(frame), max(0, batchSize-len(b.joined)))
		b.joined = append(b.joined, frame[:copied]...)
		if copied == len(frame) {
			continue
		}

		if err := b.flush(); err != nil {
			return err
		}
		if err := b.write(frame[copied:]); err != nil {
			return err
		}
	}
	return b.flush()
}

func (b *Bypass) flush() error {
	err := b.write(b.joined)
	b.joined = b.joined[:0]
	return err
}

// write writes all of data to the stream of frames.
func (b *Bypass) write(data []byte) error {
	ctx := b.framesOut.Context()
	for len(data) > 0 {
		now := time.Now()
		r := b.link.measure()
		size, pause := b.reserve(now, r, b.spreader.Fit(now, r.Stats, min(len(data), bypassChunk)))
		if size == 0 {
			if !b.awaitReceipt(ctx) {
				return context.Cause(ctx)
			}
			continue
		}

		pause = max(pause, b.spreader.Reserve(now, size))
		if pause > 0 {
			pace.Sleep(ctx, pause) // if the stream ends, the write fails
			b.spreader.Overslept(time.Since(now) - pause)
		}
		if _, err := b.framesOut.Write(data[:size]); err != nil {
			return err
		}
		data = data[size:]
	}
	return nil
}

// reserve returns how many of the wanted bytes to write, and how long to wait before that. It
// returns 0 if a receipt must come first.
func (b *Bypass) reserve(now time.Time, r flow.Reading, wanted int) (size int, pause time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.observe(now, r)
	limit := int(min(uint32(b.flow.Limit(now)), b.theirs.Credit, memberCredit))
	b.chooseStep(limit)

	sent, confirmed := b.flow.Progress()
	unconfirmed := int(sent - confirmed)
	if unconfirmed >= limit {
		return 0, 0
	}

	size, pause = b.flow.Fit(now, r, min(wanted, limit-unconfirmed))
	if unconfirmed+size > harmfulBacklog {
		b.hasBacklog.Raise()
	}
	return size, pause
}

// observe passes a reading to the controller. The caller holds mu.
func (b *Bypass) observe(now time.Time, r flow.Reading) {
	wait := b.link.t.waitBehind(r) + time.Duration(b.theirs.WaitMillis)*time.Millisecond
	b.flow.Observe(now, r, min(wait, longestWait))
}
