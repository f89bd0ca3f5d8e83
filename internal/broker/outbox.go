package broker

import (
	"sync"

	"github.com/foxmq/foxmq/internal/broker/session"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/trace"
)

// outbox is the sending side of a client: its queue and session state, and the phase of its connection. A writer
// goroutine runs while there is something to send.
//
// Concurrency: safe for use by many goroutines.
type outbox struct {
	client *client

	mu         sync.Mutex
	change     sync.Cond                  // on mu: something that the reader may wait for has changed
	phase      phase                      // guarded by mu
	closedFor  mqtt.ReasonCode            // the reason code with which the broker closed the connection, if any; guarded by mu
	slow       bool                       // it is closed because the client does not read; guarded by mu
	writing    bool                       // a writer goroutine runs; guarded by mu
	delayed    bool                       // a delayed report is scheduled; guarded by mu
	session    *session.Session[outgoing] // guarded by mu; set before connected
	unsent     uint64                     // the first delivery number that was never sent, for the End command; guarded by mu, set when closing
	control    []byte                     // packets other than PUBLISH that wait to be sent; guarded by mu
	leaving    int                        // bytes that the writer has taken from the queue; guarded by mu
	lastReport int64                      // when the last report was made; guarded by mu
	traced     map[uint16]*trace.Delivery // traced deliveries in flight, by packet identifier; guarded by mu

	sent aliases // owned by the writer
}

func (o *outbox) init(c *client) {
	o.client = c
	o.change.L = &o.mu
}

// takeAliases sets the client's Topic Alias Maximum. It must be called before anything is sent.
func (o *outbox) takeAliases(most int) { o.sent.most = most }

// whileConnected calls f with mu held if the client is connected.
func (o *outbox) whileConnected(f func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.phase == connected {
		f()
	}
}

func (o *outbox) isConnected() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.phase == connected
}

// awaitWriter waits until everything has been sent.
func (o *outbox) awaitWriter() {
	o.mu.Lock()
	defer o.mu.Unlock()
	for o.writing {
		o.change.Wait()
	}
}

// firstUnsent returns the number of the first delivery that was never sent, once the connection is being closed.
func (o *outbox) firstUnsent() uint64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.unsent
}

// reason returns the reason code with which the broker has closed the connection, 0 if there is none.
func (o *outbox) reason() mqtt.ReasonCode {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.closedFor
}
