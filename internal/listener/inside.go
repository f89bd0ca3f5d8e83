package listener

import (
	"context"
	"errors"
	"net"
	"sync"
)

// Inside hands connections that the program makes or accepts itself to whoever serves the node's clients at the moment. While nobody
// does, they wait.
type Inside struct {
	conns chan net.Conn
	done  chan struct{}
	once  sync.Once
}

// NewInside returns an Inside that nobody serves yet.
func NewInside() *Inside { return &Inside{conns: make(chan net.Conn), done: make(chan struct{})} }

// Close has everything fail from now on.
func (i *Inside) Close() { i.once.Do(func() { close(i.done) }) }

// Take returns when somebody has accepted the connection. After an error the connection is closed.
func (i *Inside) Take(ctx context.Context, conn net.Conn) error {
	var err error
	select {
	case i.conns <- conn:
		return nil
	case <-ctx.Done():
		err = ctx.Err()
	case <-i.done:
		err = net.ErrClosed
	}
	conn.Close()
	return err
}

// Serve takes what a listener accepts, until that fails or the Inside is closed, which is no error. It closes the listener.
func (i *Inside) Serve(l net.Listener) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	defer l.Close()
	go func() {
		select {
		case <-i.done:
			l.Close()
		case <-ctx.Done():
		}
	}()
	for {
		conn, err := l.Accept()
		if err == nil {
			err = i.Take(ctx, conn)
		}
		select {
		case <-i.done:
			return nil
		default:
		}
		if err != nil {
			return err
		}
	}
}

// Listen returns a listener that accepts the connections until it is closed.
func (i *Inside) Listen() net.Listener { return &inside{from: i, closed: make(chan struct{})} }

type inside struct {
	from   *Inside
	closed chan struct{}
	once   sync.Once
}

// Accept implements net.Listener.
func (l *inside) Accept() (net.Conn, error) {
	select {
	case conn := <-l.from.conns:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close implements net.Listener.
func (l *inside) Close() error {
	err := errors.New("closed already")
	l.once.Do(func() { close(l.closed); err = nil })
	return err
}

// Addr implements net.Listener.
func (*inside) Addr() net.Addr { return insideAddr{} }

type insideAddr struct{}

func (insideAddr) Network() string { return "program" }
func (insideAddr) String() string  { return "program" }
