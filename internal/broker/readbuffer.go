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

// readBuffers holds the unused read buffers.
var readBuffers = sync.Pool{New: func() any { return bufio.NewReaderSize(nil, readBufferSize) }}

// recycle returns an unused buffer to the pool. Tests replace it to overwrite the buffer, which exposes messages that still point
// into it.
var recycle = func(in *bufio.Reader) { readBuffers.Put(in) }

// readBuffer is the buffer through which a client is read. Most clients are silent most of the time, so a client has
// one only while there is input to handle.
type readBuffer struct {
	in *bufio.Reader // nil while there is no input

	// For a plain socket, which can be waited for without a buffer.
	raw  syscall.RawConn // nil for other connections
	fill func(fd uintptr) (done bool)
	fd   uintptr // the descriptor that Read uses, without blocking, during a call of fill
	err  error   // the error of the last call of fill or more

	// For a plain socket in the middle of a packet.
	more func(fd uintptr) (done bool)
	into []byte
	n    int // bytes read into that slice

	now bool // fd is valid; the field is here to share a word with the next ones

	// For other connections, where the first byte of a packet is read on its own.
	first    [1]byte
	hasFirst bool           // Read has not returned first yet
	ahead    chan firstRead // set while watchHangUp reads the first byte, on any kind of connection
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

// fillBuffer reads the available input, in the reader's turn. If there is none it returns false, and the runtime calls it again
// when there is some. So waiting needs no more system calls than net.Conn.Read.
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

// readOn waits for more bytes of a packet. It reads at most TurnWork bytes at a time.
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

// readMore reads the available input into b.into, in the reader's turn. It returns false if there is none.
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

// awaitByte waits for the first byte of a packet on a connection that is not a plain socket. Reading a single byte costs no extra
// system call on most of them, since they are buffered.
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
