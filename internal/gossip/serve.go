package gossip

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/quic-go/quic-go"
	"go.uber.org/zap"
)

// Limits on concurrent requests. Each peer may have peerRequests. Its first is always served; further ones share moreRequests with
// all other peers. So no peer can keep another from asking.
const (
	peerRequests = 2
	moreRequests = 2
)

// How often a peer may ask, which is more than catching up needs. Further requests are delayed.
const (
	requestBurst     = 32
	requestPerSecond = 4
)

// serveChunk is how many bytes of an answer are written with one call.
const serveChunk = 64 << 10

// errRequest is wrapped by errors about a malformed request.
var errRequest = errors.New("malformed request")

// Reasons for refusing a request before it reaches the server.
var (
	errNoServer  = errors.New("nothing is served")
	errBusy      = errors.New("busy with other requests")
	errElsewhere = errors.New("the address book differs")
)

// serveRequests answers the requests on a link until it ends.
func (p *peer) serveRequests(l *link) {
	var requests sync.WaitGroup
	defer requests.Wait()
	// QUIC may admit a new stream before the handler of the last one has returned; slots enforces the limit.
	slots := make(chan struct{}, peerRequests)
	for {
		select {
		case slots <- struct{}{}:
		case <-l.conn.Context().Done():
			return
		}
		stream, err := l.conn.AcceptStream(l.conn.Context())
		if err != nil {
			return
		}
		requests.Go(func() {
			defer func() { <-slots }()
			if p.mayAsk(l.conn) {
				p.serveStream(l.conn, stream, p.serveRequest)
			}
		})
	}
}

// mayAsk waits until the peer may ask again, and reports whether the connection still exists.
func (p *peer) mayAsk(conn *quic.Conn) bool {
	delayed := false
	for {
		p.mu.Lock()
		ok := p.asks.take(time.Now(), requestBurst, requestPerSecond)
		p.mu.Unlock()
		if ok {
			return true
		}
		if !delayed {
			delayed = true
			p.requestsDelayed.Add(1)
		}
		timer := time.NewTimer(time.Second / requestPerSecond)
		select {
		case <-timer.C:
		case <-conn.Context().Done():
			timer.Stop()
			return false
		}
	}
}

// serveStream reads and answers a request, and closes both directions of the stream.
func (p *peer) serveStream(conn *quic.Conn, stream *quic.Stream, serve func([]byte, *reply) error) {
	_ = stream.SetReadDeadline(time.Now().Add(p.t.cfg.HandshakeTimeout))
	request, err := readRequest(stream)
	stream.CancelRead(streamUnwanted)
	switch {
	case errors.Is(err, errRequest):
		p.punishMalformed(err)
		_ = conn.CloseWithError(codeMalformed, "malformed request")
		return
	case err != nil:
		p.log().Debug("no request on its stream", zap.Error(err))
		stream.CancelWrite(streamLate)
		return
	}
	r := newReply(p, stream)
	if err = serve(request, r); err == nil {
		err = r.finish()
	}
	if err != nil {
		p.log().Debug("request not answered", zap.Error(err))
		p.requestsRefused.Add(1)
		r.refuse(err)
		return
	}
	p.requestsServed.Add(1)
}

// readRequest reads a request, which must be all that the stream has. Its error wraps errRequest if it is malformed.
func readRequest(r io.Reader) ([]byte, error) {
	request, err := readFrame(r, MaxRequest)
	var frame *frameError
	switch {
	case errors.As(err, &frame), errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return nil, fmt.Errorf("%w: %w", errRequest, err)
	case err != nil:
		return nil, err
	}
	var more [1]byte
	switch n, err := io.ReadFull(r, more[:]); {
	case n > 0:
		return nil, fmt.Errorf("%w: bytes behind it", errRequest)
	case !errors.Is(err, io.EOF):
		return nil, err
	}
	return request, nil
}

// serveRequest passes the request to the server, if there is one and it is not too busy.
func (p *peer) serveRequest(request []byte, r *reply) error {
	s := p.announce()
	if questions := p.t.cfg.Questions; questions != nil && s.member() && questions.Takes(request) {
		p.mu.Lock()
		p.asks.giveBack()
		p.mu.Unlock()
		return questions.Serve(r.stream.Context(), p.number(), request, r.buffer)
	}
	if s.Server == nil {
		return errNoServer
	}
	place := p.takeServeToken()
	if place == nil {
		return errBusy
	}
	defer func() { <-place }()
	return s.Server.Serve(r.stream.Context(), s.index, request, r.buffer)
}

// takeServeToken takes a token for serving a request. It returns the channel to release the token from, or nil if none is free.
func (p *peer) takeServeToken() chan struct{} {
	for _, places := range []chan struct{}{p.serving, p.t.serving} {
		select {
		case places <- struct{}{}:
			return places
		default:
		}
	}
	return nil
}

// reply writes an answer in chunks, within Config.ServeRate.
type reply struct {
	p      *peer
	stream *quic.Stream
	buffer *bufio.Writer // collects the answer and passes it to Write
	begun  bool          // data has been written to the stream
}

func newReply(p *peer, stream *quic.Stream) *reply {
	r := &reply{p: p, stream: stream}
	r.buffer = bufio.NewWriterSize(r, serveChunk)
	_ = r.buffer.WriteByte(statusAnswered) // cannot fail: the buffer is empty
	return r
}

// Write writes to the stream. It fails if the peer does not read for too long.
func (r *reply) Write(b []byte) (n int, err error) {
	for n < len(b) && err == nil {
		chunk := b[n:min(len(b), n+serveChunk)]
		if err = r.p.t.pacer.wait(r.stream.Context(), len(chunk)); err != nil {
			break
		}
		r.begun = true
		_ = r.stream.SetWriteDeadline(time.Now().Add(r.p.t.cfg.StallTimeout))
		var written int
		written, err = r.stream.Write(chunk)
		n += written
		r.p.bytesServed.Add(uint64(written))
	}
	return n, err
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
	if !r.begun {
		text := reason.Error()
		_, err := r.Write(append([]byte{statusRefused}, text[:min(len(text), maxRefusal)]...))
		if err == nil && r.stream.Close() == nil {
			return
		}
	}
	r.stream.CancelWrite(streamBroken)
}
