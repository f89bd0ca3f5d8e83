package broker

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"syscall"
)

// readBufferSize is how much is read from a socket at once.
const readBufferSize = 8 << 10

// readBuffers are the unused ones.
var readBuffers = sync.Pool{New: func() any { return bufio.NewReaderSize(nil, readBufferSize) }}

// recycle takes an unused buffer. Tests overwrite it here, to expose a message that still refers to it.
var recycle = func(in *bufio.Reader) { readBuffers.Put(in) }

// readBuffer is the buffer through which a client is read. Most clients are silent most of the time, so a client has
// one only while there is input to handle.
type readBuffer struct {
	in *bufio.Reader // nil: none

	// Of a plain socket, which can be waited for without a buffer.
	raw  syscall.RawConn // nil: it is not one
	fill func(fd uintptr) (done bool)
	fd   uintptr // in a call of fill: it is to be read without waiting
	err  error   // that fill or more has come upon

	// Of a plain socket in the midst of a packet.
	more func(fd uintptr) (done bool)
	into []byte
	n    int // how much of it has been read

	now bool // fd is valid; it stands here to share a word with the next fields

	// Of any other connection, where the first byte that comes is read alone.
	first    [1]byte
	hasFirst bool           // and is still to be taken
	ahead    chan firstRead // of any connection, if watchHangUp is reading that byte; else nil
}

// errNothingYet is returned by a read without waiting when there is no input.
var errNothingYet = errors.New("nothing has come yet")

// initBuffer is called before anything is read.
func (s *source) initBuffer() {
	s.buffer.raw = rawSocket(s.conn)
	s.buffer.fill, s.buffer.more = s.fillBuffer, s.readMore
}

// rawSocket returns direct access to the socket of a connection, or nil if the connection is not a plain socket or
// the system does not support it.
func rawSocket(conn net.Conn) syscall.RawConn {
	var raw syscall.RawConn
	var err error
	switch conn := conn.(type) {
	case *net.TCPConn:
		raw, err = conn.SyscallConn()
	case *net.UnixConn:
		raw, err = conn.SyscallConn()
	}
	if err != nil || !canReadNow {
		return nil
	}
	return raw
}

// awaitInput waits for the next packet to begin, without holding a buffer, and then provides one. It returns the same
// errors as mqtt.Reader between two packets.
func (s *source) awaitInput() error {
	b := &s.buffer
	s.makeWay()
	if b.in != nil && b.in.Buffered() > 0 {
		s.takeTurn()
		return nil
	}
	s.beginWait()
	var err error
	if b.raw == nil || b.ahead != nil {
		err = s.awaitByte()
	} else if err = b.raw.Read(b.fill); err == nil {
		err = b.err
	}
	if err == nil || errors.Is(err, io.EOF) {
		return err
	}
	return fmt.Errorf("read packet: %w", err)
}

// fillBuffer reads the available input, in the reader's turn. If there is none it returns false, and is called again
// when there is some; so waiting needs no more system calls than net.Conn.Read.
func (s *source) fillBuffer(fd uintptr) (done bool) {
	b := &s.buffer
	s.takeTurn()
	s.parked.Store(false)
	s.takeBuffer()
	b.fd, b.now = fd, true
	_, b.err = b.in.Peek(1)
	b.now = false
	if errors.Is(b.err, errNothingYet) {
		s.releaseBuffer()
		s.park()
		s.turn.End()
		return false
	}
	return true
}

// park notes that the reader waits for a packet to begin.
func (s *source) park() {
	s.woken = true
	s.parked.Store(true)
}

// readOn waits for more of a packet. It reads at most one turn's worth of a long one.
func (s *source) readOn(p []byte) (n int, err error) {
	b := &s.buffer
	s.makeWay()
	s.beginWait()
	p = p[:min(len(p), turnWork)]
	if b.raw == nil {
		s.turn.End()
		n, err = s.conn.Read(p)
		s.takeTurn()
		return n, err
	}
	b.into = p
	err = b.raw.Read(b.more)
	b.into = nil
	if err == nil {
		n, err = b.n, b.err
	}
	return n, err
}

// readMore is like fillBuffer, but reads into b.into.
func (s *source) readMore(fd uintptr) (done bool) {
	b := &s.buffer
	s.takeTurn()
	b.n, b.err = readNow(fd, b.into)
	if errors.Is(b.err, errNothingYet) {
		s.turn.End()
		return false
	}
	return true
}

// awaitByte is awaitInput for connections that are not plain sockets. It reads one byte first, which costs no system
// call on most of them, since they are buffered.
func (s *source) awaitByte() error {
	b := &s.buffer
	s.releaseBuffer()
	s.park()
	s.turn.End()
	n, err := s.readFirst()
	s.takeTurn()
	s.parked.Store(false)
	if n == 0 && err != nil {
		return err
	}
	b.hasFirst = n > 0
	s.takeBuffer()
	return nil
}

// takeBuffer gives the client a buffer if it has none.
func (s *source) takeBuffer() {
	b := &s.buffer
	if b.in == nil {
		b.in = readBuffers.Get().(*bufio.Reader)
		b.in.Reset(s)
		s.reader.SetSource(b.in)
	}
}

// releaseEmptyBuffer releases the buffer if it is empty.
func (s *source) releaseEmptyBuffer() {
	if b := &s.buffer; b.in != nil && b.in.Buffered() == 0 {
		s.releaseBuffer()
	}
}

// releaseBuffer returns the buffer to the pool and drops the last message. What is left in the buffer is lost.
func (s *source) releaseBuffer() {
	b := &s.buffer
	if b.in == nil {
		return
	}
	s.reader.SetSource(nil)
	s.client.forgetMessage()
	b.in.Reset(nil)
	recycle(b.in)
	b.in = nil
}
