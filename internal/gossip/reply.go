package gossip

import (
	"bufio"
	"context"
	"sync"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/foxmq/foxmq/internal/gossip/flow"
	"github.com/foxmq/foxmq/internal/util/pace"
)

const (
	// serveChunk is how many bytes of an answer are written with one call at most.
	serveChunk = 64 << 10
	// shortAnswer is how many bytes of each answer skip the window, with the priority of messages.
	shortAnswer = 2 << 10
	// The priorities (RFC 9218) of messages, of the rest of a live answer, and of the rest of any
	// other. Lower values go first.
	messageUrgency, liveUrgency, bulkUrgency = 3, 4, 5
	// bypassUrgency is the priority of the frames of a Bypass.
	bypassUrgency = 6
)

// outlet has the limits on an answer.
type outlet struct {
	link     *link
	stall    time.Duration // Config.StallTimeout
	pacer    *pacer
	live     bool                                      // see Followers.Live
	yield    func(ctx context.Context, wanted int) int // guest.yield; nil for a peer
	counters *counters
}

// reply writes an answer in chunks, within the limits of its outlet.
type reply struct {
	outlet
	stream   *quic.Stream
	buffer   *bufio.Writer // collects the answer and passes it to Write
	written  int64         // bytes written to the stream
	spreader flow.Spreader
}

func newReply(out outlet, stream *quic.Stream) *reply {
	r := &reply{outlet: out, stream: stream}
	r.buffer = bufio.NewWriterSize(r, serveChunk)
	_ = r.buffer.WriteByte(statusAnswered) // cannot fail: the buffer is empty
	return r
}

// Write writes to the stream. It fails if the peer does not read for too long.
func (r *reply) Write(b []byte) (n int, err error) {
	for n < len(b) {
		size := r.awaitRoom(min(len(b)-n, serveChunk))
		if err := context.Cause(r.stream.Context()); err != nil {
			return n, err
		}

		_ = r.stream.SetWriteDeadline(time.Now().Add(r.stall))
		written, err := r.stream.Write(b[n : n+size])
		n += written
		r.written += int64(written)
		r.counters.bytesServed.Add(uint64(written))
		if err != nil {
			return n, err
		}
	}
	return n, nil
}

// awaitRoom waits until the link has room, and returns how many of the wanted bytes to write. The
// limits agree on one size, and the longest of their pauses counts.
func (r *reply) awaitRoom(wanted int) int {
	ctx := r.stream.Context()
	long := r.written >= shortAnswer

	size := r.spreader.Fit(time.Now(), r.link.stats(), wanted)
	switch {
	case !long:
		size = min(size, shortAnswer-int(r.written))
	case r.live:
		r.stream.SetPriority(liveUrgency, true)
	default:
		r.stream.SetPriority(bulkUrgency, true)
		size = r.link.fitBulk(size)
	}
	if long && r.yield != nil {
		size = r.yield(ctx, size)
	}

	now := time.Now()
	pause := max(r.pacer.grant(now, size), r.spreader.Reserve(now, size))
	if long && !r.live {
		pause = max(pause, r.link.reserveBulk(now, size))
	}
	if pause > 0 {
		pace.Sleep(ctx, pause)
		r.spreader.Overslept(time.Since(now) - pause)
	}
	return size
}

// end ends the answer according to the server's result, and returns why it is incomplete, or nil.
func (r *reply) end(err error) error {
	if err == nil {
		err = r.finish()
	}
	if err != nil {
		r.counters.requestsRefused.Add(1)
		r.refuse(err)
	}
	return err
}

// finish writes the rest of the answer and ends it.
func (r *reply) finish() error {
	if err := r.buffer.Flush(); err != nil {
		return err
	}
	return r.stream.Close()
}

// refuse sends the peer the reason for a refusal, or aborts an answer that has begun.
func (r *reply) refuse(reason error) {
	if r.written == 0 {
		text := reason.Error()
		_, err := r.Write(append([]byte{statusRefused}, text[:min(len(text), maxRefusal)]...))
		if err == nil && r.stream.Close() == nil {
			return
		}
	}
	r.stream.CancelWrite(streamBroken)
}

// pacer limits the total rate at which several goroutines write.
type pacer struct {
	rate  int       // bytes per second
	start time.Time // the meter counts time from here

	mu    sync.Mutex
	meter pace.Meter // guarded by mu
}

// grant returns how long to wait before n more bytes may be sent.
func (p *pacer) grant(now time.Time, n int) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	cost := time.Duration(float64(n) / float64(p.rate) * float64(time.Second))
	return p.meter.Spend(int64(now.Sub(p.start)), cost) - cost - flow.Slack
}
