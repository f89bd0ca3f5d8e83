package broker

import (
	"sync"
	"time"
)

// A CONNECT that resumes a session makes every node pass over the session's whole queue if the
// user changes, and always below level.ShortResumes. Hundreds of devices with one client id would
// keep all other commands waiting. So they take turns: a node has one such CONNECT in the stream
// for each client id.

// resumeTurns has the lines of handshakes that wait for their turns. It is safe for concurrent use.
type resumeTurns struct {
	mu    sync.Mutex
	lines map[string]*resumeLine // by client id; guarded by mu
}

type resumeLine struct {
	turn   chan struct{} // capacity 1; full while a handshake has the turn
	length int           // guarded by resumeTurns.mu
}

func (t *resumeTurns) join(id string) *resumeLine {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.lines == nil {
		t.lines = map[string]*resumeLine{}
	}
	if t.lines[id] == nil {
		t.lines[id] = &resumeLine{turn: make(chan struct{}, 1)}
	}
	t.lines[id].length++
	return t.lines[id]
}

func (t *resumeTurns) leave(id string) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.lines[id].length--
	if t.lines[id].length == 0 {
		delete(t.lines, id)
	}
}

// needsTurn reports whether the CONNECT may resume a session and leave it to the next CONNECT.
func (h *handshake) needsTurn() bool { return !h.clean && h.client.expiry > 0 }

// inTurn calls order when it is this handshake's turn. It refuses the client at the timeout.
func (h *handshake) inTurn(timeout <-chan time.Time, order func() error) error {
	c := h.client
	line := c.broker.resumeTurns.join(c.id)
	defer c.broker.resumeTurns.leave(c.id)

	select {
	case line.turn <- struct{}{}:
		defer func() { <-line.turn }()
		return order()
	case <-timeout:
		h.timeOut()
	case <-h.ctx.Done():
	}
	return errRefused
}
