package node

import (
	"context"
	"errors"
	"io"
	"sync/atomic"
	"time"
)

// A peer's answer must arrive at fetchPace, in bytes per second, and may fall behind that by at most fetchPatience. The slack covers
// the time until the answer begins, and pauses of the peer or the network. A link of 1 Mbit/s is twice as fast as needed.
const (
	fetchPace     = 64 << 10
	fetchPatience = 10 * time.Second
)

// fetchLimit is the total time allowed to the first peer that is asked. A malicious peer could otherwise send at the lowest pace for
// days.
const fetchLimit = 30 * time.Minute

// Errors of a transfer after which the next peer is asked.
var (
	errStalled = errors.New("transfer stalled")
	errTooLong = errors.New("transfer exceeded its time limit")
)

// requestLong sends a request to a peer. The answer is aborted when it is more than fetchPatience behind fetchPace.
func (n *Node) requestLong(ctx context.Context, peer int, r request) (*patientReader, error) {
	ctx, cancel := context.WithCancel(ctx)
	p := &patientReader{cancel: cancel, left: fetchPatience}
	p.timer = time.AfterFunc(p.left, func() { p.late.Store(true); cancel() })
	answer, err := n.transport.Request(ctx, peer, r.append(nil))
	p.timer.Stop()
	if err != nil {
		p.close()
		return nil, p.reason(err)
	}
	p.answer = answer
	return p, nil
}

// patientReader reads a peer's answer with a time budget. Waiting for the peer uses it up, each byte received refills it, and it
// never exceeds fetchPatience.
type patientReader struct {
	answer io.ReadCloser // nil until the answer begins
	cancel context.CancelFunc
	timer  *time.Timer   // runs only while this node waits for the peer
	late   atomic.Bool   // the timer has cancelled the answer
	left   time.Duration // the remaining time budget
}

// Read implements io.Reader.
func (p *patientReader) Read(b []byte) (int, error) {
	start := time.Now()
	p.timer.Reset(p.left)
	n, err := p.answer.Read(b)
	p.timer.Stop()
	p.left = min(fetchPatience, p.left-time.Since(start)+time.Duration(n)*time.Second/fetchPace)
	return n, p.reason(err)
}

// reason returns the error, or errStalled if the timer caused it.
func (p *patientReader) reason(err error) error {
	if err != nil && p.late.Load() {
		return errStalled
	}
	return err
}

// close aborts the answer.
func (p *patientReader) close() {
	p.timer.Stop()
	p.cancel()
	if p.answer != nil {
		_ = p.answer.Close() // nothing was written
	}
}
