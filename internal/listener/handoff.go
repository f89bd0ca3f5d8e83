package listener

import (
	"context"
	"net"

	"github.com/foxmq/foxmq/internal/util/pace"
)

// Handoff passes connections that the embedding program makes or accepts to the broker that is
// currently running. While no broker runs, as during a restart of the node, the connections wait.
type Handoff struct {
	conns chan net.Conn
	open  context.Context // is cancelled by Close
	close context.CancelFunc
}

// NewHandoff returns a Handoff without a listener.
func NewHandoff() *Handoff {
	open, cancel := context.WithCancel(context.Background())
	return &Handoff{conns: make(chan net.Conn), open: open, close: cancel}
}

// Close makes waiting and future calls of Offer fail, and ends Serve.
func (h *Handoff) Close() { h.close() }

// Offer waits until the broker has accepted the connection from a listener that Listen returned.
// After an error the connection is closed.
func (h *Handoff) Offer(ctx context.Context, conn net.Conn) error {
	var err error
	select {
	case h.conns <- conn:
		return nil
	case <-ctx.Done():
		err = ctx.Err()
	case <-h.open.Done():
		err = net.ErrClosed
	}
	conn.Close()
	return err
}

// Serve passes every connection that l accepts to the broker (see Offer), until l fails or the
// Handoff is closed. It returns nil if the Handoff was closed, and always closes l.
func (h *Handoff) Serve(l net.Listener) error {
	defer l.Close()
	defer context.AfterFunc(h.open, func() { l.Close() })()
	for {
		conn, err := l.Accept()
		if err == nil {
			err = h.Offer(h.open, conn)
		}
		if h.open.Err() != nil {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// Listen returns a listener that accepts the offered connections until it is closed.
func (h *Handoff) Listen() net.Listener {
	open, cancel := context.WithCancel(context.Background())
	return &handoffListener{conns: h.conns, open: open, close: cancel}
}

// handoffListener shares the connections of a Handoff, but is closed separately.
type handoffListener Handoff

func (l *handoffListener) Accept() (net.Conn, error) {
	return pace.Receive(l.open, l.conns, net.ErrClosed)
}

func (l *handoffListener) Close() error {
	l.close()
	return nil
}

func (*handoffListener) Addr() net.Addr { return &net.UnixAddr{Net: "program", Name: "program"} }
