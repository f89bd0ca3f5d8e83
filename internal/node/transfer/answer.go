package transfer

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/codec"
)

// A peer's answer must arrive at MinRate, in bytes per second, and may fall behind that by at most Patience. The slack covers the time
// until the answer begins, and pauses of the peer or the network. MinRate is about half the speed of a 1 Mbit/s link.
const (
	MinRate  = 64 << 10
	Patience = 10 * time.Second
)

// ErrStalled means that an answer has fallen too far behind MinRate.
var ErrStalled = errors.New("transfer stalled")

// Requester sends a request to a connected peer. The caller closes the answer.
type Requester interface {
	Request(ctx context.Context, peer int, request []byte) (io.ReadCloser, error)
}

// Refused reports whether err means that a peer has refused a request for that reason.
func Refused(err, reason error) bool {
	var refusal interface{ Refusal() string }
	return errors.As(err, &refusal) && refusal.Refusal() == reason.Error()
}

// Short sends a request to a peer, and returns at most limit bytes of the answer.
func Short(ctx context.Context, via Requester, peer int, request []byte, limit int64) ([]byte, error) {
	answer, err := via.Request(ctx, peer, request)
	if err != nil {
		return nil, err
	}
	defer answer.Close()
	return io.ReadAll(io.LimitReader(answer, limit))
}

// Long sends a request to a peer, and returns the answer as a stream. The answer is aborted when it is more than Patience behind
// MinRate.
func Long(ctx context.Context, via Requester, peer int, r Request) (*Answer, error) {
	ctx, cancel := context.WithCancel(ctx)
	p := &Answer{cancel: cancel, left: Patience}
	p.timer = time.AfterFunc(p.left, func() { p.late.Store(true); cancel() })
	answer, err := via.Request(ctx, peer, r.Append(nil))
	p.timer.Stop()
	if err != nil {
		cancel()
		return nil, p.reason(err)
	}
	p.answer = answer
	return p, nil
}

// Answer reads a peer's answer with a time budget. Waiting for the peer uses it up, each byte received refills it, and it
// never exceeds Patience.
type Answer struct {
	answer io.ReadCloser
	cancel context.CancelFunc
	timer  *time.Timer   // runs only while this node waits for the peer
	late   atomic.Bool   // the timer has cancelled the answer
	left   time.Duration // the remaining time budget
}

// Read implements io.Reader.
func (p *Answer) Read(b []byte) (int, error) {
	start := time.Now()
	p.timer.Reset(p.left)
	n, err := p.answer.Read(b)
	p.timer.Stop()
	p.left = min(Patience, p.left-time.Since(start)+time.Duration(n)*time.Second/MinRate)
	return n, p.reason(err)
}

// reason returns the error, or ErrStalled if the timer caused it.
func (p *Answer) reason(err error) error {
	if err != nil && p.late.Load() {
		return ErrStalled
	}
	return err
}

// Close aborts the answer.
func (p *Answer) Close() {
	p.timer.Stop()
	p.cancel()
	_ = p.answer.Close() // closing a reader cannot lose data
}

const (
	// MaxEvents and maxBytes bound how much of a peer's log is read at a time, except for a single event that is larger.
	// The driver would treat a message with more events as an incomplete answer, and ask for the rest.
	MaxEvents = 15
	maxBytes  = 1 << 20
	// MaxEventSize bounds an event in a log, in bytes. One with the largest payload and the most parents is smaller.
	MaxEventSize = 18 << 20
)

// ReadEvents reads the events that have arrived, waiting for at least one, and reports whether more may follow.
func ReadEvents(in *bufio.Reader, domain event.Domain) (events []*event.Event, more bool, err error) {
	for size := 0; len(events) < MaxEvents && size < maxBytes && (size == 0 || in.Buffered() > 0); {
		b, err := codec.ReadBlock(in, MaxEventSize)
		if err != nil || len(b) == 0 {
			return events, false, err
		}
		e, rest, err := event.Decode(b, domain)
		switch {
		case err != nil:
			return nil, false, err
		case len(rest) > 0:
			return nil, false, fmt.Errorf("%w: extra bytes after an event", codec.ErrMalformed)
		}
		events = append(events, e)
		size += len(b)
	}
	return events, true, nil
}
