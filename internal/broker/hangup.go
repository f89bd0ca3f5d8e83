package broker

import (
	"sync/atomic"
	"time"
)

// watchAfter is how long a login runs before its connection is watched. Most logins finish much sooner, and so need no extra
// goroutine.
const watchAfter = time.Second

// firstRead is the result of reading into readBuffer.first.
type firstRead struct {
	n   int
	err error
}

// watchHangUp calls gone if the client closes its connection before stop is called. A client that has given up on its login must
// leave the queue of password checks. Otherwise its late login would take the client id from its own next connection.
//
// It reads one byte ahead, which awaitByte consumes later. So a client that has sent more after its CONNECT counts as present.
func (s *source) watchHangUp(gone func()) (stop func()) {
	b := &s.buffer
	if b.in != nil && b.in.Buffered() > 0 {
		return func() {}
	}
	s.deadlines.read(time.Time{}) // clears the deadline for CONNECT
	var stopped atomic.Bool
	ahead := make(chan firstRead, 1)
	timer := time.AfterFunc(watchAfter, func() {
		n, err := s.conn.Read(b.first[:])
		if n == 0 && err != nil && !stopped.Load() {
			gone()
		}
		ahead <- firstRead{n, err}
	})
	return func() {
		if stopped.Store(true); !timer.Stop() {
			b.ahead = ahead
		}
	}
}

// readFirst reads the first byte of a packet, or waits for the read that watchHangUp has begun.
func (s *source) readFirst() (int, error) {
	b := &s.buffer
	if b.ahead == nil {
		return s.conn.Read(b.first[:])
	}
	read := <-b.ahead
	b.ahead = nil
	return read.n, read.err
}

// endWatch ends the read that watchHangUp has begun, if the connection ends before it was needed.
func (s *source) endWatch() {
	if s.buffer.ahead != nil {
		s.deadlines.read(time.Unix(0, 1))
		_, _ = s.readFirst()
	}
}
