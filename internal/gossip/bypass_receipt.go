package gossip

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/foxmq/foxmq/internal/util/pace"
)

const (
	// A bypass may leave 1/creditShare of a connection's receive window unread. Other unread streams
	// take up to half, and QUIC renews the window only when a quarter has been read.
	creditShare = 8
	// memberCredit is that share of the largest window, in bytes.
	memberCredit = connectionWindow / creditShare
	// leastStep is the least receipt.Step that counts.
	leastStep = 256
	// mostStep is the greatest that this node asks for. So many bytes may never be confirmed.
	mostStep = harmfulBacklog
)

// receipt is what each end of a bypass tells the other. Its encoding is its fields in this order.
type receipt struct {
	Read       uint64 // how many bytes of frames the sender has read, with their headers
	Credit     uint32 // how many more it accepts
	Step       uint32 // it wants a receipt whenever so many more of its own bytes have been read
	WaitMillis uint16 // how long packets wait for its processor
}

func writeReceipt(w io.Writer, r *receipt) error { return binary.Write(w, binary.BigEndian, r) }

// confirmingReader reads the stream of frames, and has receipts sent for it.
type confirmingReader Bypass

// Read implements io.Reader.
func (r *confirmingReader) Read(p []byte) (int, error) {
	n, err := r.framesIn.Read(p)
	r.read.Add(uint64(n))
	(*Bypass)(r).reportIfDue()
	return n, err
}

func (b *Bypass) reportIfDue() {
	if b.read.Load() >= b.reported.Load()+max(b.reportStep.Load(), leastStep) {
		b.receiptDue.Raise()
	}
}

// chooseStep asks for about four receipts within the limit of unconfirmed bytes. More would cost
// packets, and with fewer the link would idle. The caller holds mu.
func (b *Bypass) chooseStep(limit int) {
	step := min(max(limit/4, leastStep), mostStep)
	if step >= 2*b.step || step < b.step*3/4 {
		b.step = step
		b.receiptDue.Raise()
	}
}

// sendReceipts grants the credit, and sends each receipt that is due, until the bypass ends.
func (b *Bypass) sendReceipts(ctx context.Context) error {
	b.receiptDue.Raise()
	for pace.Await(ctx, b.receiptDue) {
		b.mu.Lock()
		step := b.step
		b.mu.Unlock()

		mine := receipt{
			Read:       b.read.Load(),
			Credit:     uint32(b.credit),
			Step:       uint32(step),
			WaitMillis: uint16(b.link.t.waitBehind(b.link.measure()).Milliseconds()),
		}
		b.reported.Store(mine.Read)
		if err := writeReceipt(b.receiptsOut, &mine); err != nil {
			return fmt.Errorf("send receipt: %w", err)
		}
	}
	return nil
}

// When the delay rises suddenly, quic-go sends its oldest packets again and ignores their
// acknowledgements. If few are on their way, it never learns the new round trip, and its copies keep
// a thin link full. Each new packet postpones that, so a sender that waits sends small ones.
const (
	// remindAfter is less than the 25 ms that QUIC adds to a round trip and its deviation.
	remindAfter = 20 * time.Millisecond
	// mostReminders limits them if the peer's reader stalls.
	mostReminders = 50
)

// awaitReceipt waits for a receipt that makes room. It returns false if the context ends first.
func (b *Bypass) awaitReceipt(ctx context.Context) bool {
	for range mostReminders {
		s := b.link.stats()
		select {
		case <-b.hasRoom:
			return true
		case <-ctx.Done():
			return false
		case <-time.After(s.SmoothedRTT + 4*s.MeanDeviation + remindAfter):
			b.receiptDue.Raise()
		}
	}
	return pace.Await(ctx, b.hasRoom)
}

// readReceipts applies the peer's receipts, until the bypass ends.
func (b *Bypass) readReceipts() error {
	var theirs receipt
	for {
		if err := binary.Read(b.receiptsIn, binary.BigEndian, &theirs); err != nil {
			return fmt.Errorf("read receipt: %w", err)
		}
		if err := b.confirm(theirs); err != nil {
			return err
		}

		b.reportStep.Store(uint64(theirs.Step))
		b.reportIfDue()
	}
}

// confirm frees the room of the bytes that a receipt confirms.
func (b *Bypass) confirm(theirs receipt) error {
	now, r := time.Now(), b.link.measure()

	b.mu.Lock()
	defer b.mu.Unlock()
	sent, before := b.flow.Progress()
	read := int64(theirs.Read)
	if read < before || read > sent {
		return fmt.Errorf("malformed receipt: for %d bytes, but %d to %d are possible", theirs.Read, before, sent)
	}

	if read > before || theirs.Credit > b.theirs.Credit {
		b.hasRoom.Raise()
	}
	b.theirs = theirs
	b.observe(now, r)
	b.flow.Confirm(now, int(read-before))
	return nil
}

// quic-go sends all lost data again before any new data, whatever the priorities. If a fast link
// turns thin, events would wait behind the frames that were on their way, perhaps for a minute. Only
// ending the bypass discards those.
const (
	// harmfulBacklog is how many bytes a thin link carries in about two seconds.
	harmfulBacklog = 64 << 10
	// backlogAfter is how long bytes may stay unconfirmed, beyond some round trips.
	backlogAfter = time.Second
)

var errBacklog = errors.New("the link has lost more frames than it can send again in time")

// watchBacklog returns an error if many bytes stay unconfirmed while the link loses as many.
func (b *Bypass) watchBacklog(ctx context.Context) error {
	for pace.Await(ctx, b.hasBacklog) {
		before := b.link.measure()
		sent, _ := b.progress()

		for pace.Sleep(ctx, backlogAfter+4*before.Route) {
			if _, confirmed := b.progress(); confirmed+harmfulBacklog >= sent {
				break
			}
			if b.link.stats().BytesLost > before.BytesLost+harmfulBacklog {
				return errBacklog
			}
		}
	}
	return nil
}

// progress returns how many bytes were sent and confirmed.
func (b *Bypass) progress() (sent, confirmed int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.flow.Progress()
}
