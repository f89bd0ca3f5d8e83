package mqttbridge

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/bridge/connector"
)

// No ping or answer can pass a message, and brokers count only whole packets as signs of life. So a
// message that needs longer than the keep alive to cross the link would end every connection. After
// such an end, the next connection is stretched: it has a longer keep alive, and longer time-outs.
const (
	// stretchFactor reaches maxStretch in about as many attempts as a message has before it is set aside.
	stretchFactor = 4
	maxStretch    = time.Hour

	// slowestLink, in bytes a second, tells a large message from one on which the broker hangs.
	slowestLink = 1 << 10

	// noteTimeout bounds the wait for storing a new stretch.
	noteTimeout = 5 * time.Second
)

var errStretchOver = errors.New("large messages have passed; connecting again with the configured keep-alive")

// stretched returns the settings for a connection on which a message may take so long.
func (s *Settings) stretched(stretch time.Duration) *Settings {
	longer := *s
	longer.stretch = stretch
	return &longer
}

// deadAfter returns for how long a stretched connection may carry nothing at all. A slow link still
// carries bytes, so this is much less than a long stretch.
func (s *Settings) deadAfter() time.Duration {
	return s.stretched(0).keepAlive() + s.AnswerTimeout() + s.longestSilence()
}

// transfer measures the message that is crossing the link in one direction. It is safe for concurrent use.
type transfer struct {
	mu    sync.Mutex
	bytes int
	began time.Time
	last  time.Time // of add
}

func (t *transfer) add(bytes int) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.last = time.Now()
	if t.bytes == 0 {
		t.began = t.last
	}
	t.bytes += bytes
}

func (t *transfer) finish() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.bytes = 0
}

func (t *transfer) idle() time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	return time.Since(t.last)
}

func (t *transfer) exceeds(bytes int, age time.Duration) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.bytes > bytes && time.Since(t.began) >= age
}

// measuredConn adds what it reads to a transfer.
type measuredConn struct {
	net.Conn
	incoming *transfer
}

func (m measuredConn) Read(p []byte) (int, error) {
	n, err := m.Conn.Read(p)
	m.incoming.add(n)
	return n, err
}

// largestLasting returns the size of a round's largest record that a further connection could still send.
func (c *conn) largestLasting(records []connector.Record, round []int) (size int) {
	for _, i := range round {
		if r := &records[i]; r.MaxAge == 0 || r.MaxAge > c.settings.longestMessage() {
			size = max(size, sizeOf(r))
		}
	}
	return size
}

// hasSlowMessage reports whether a message has been under way for some time, and is so large that it
// may need more than the limit.
func (c *conn) hasSlowMessage(age, limit time.Duration) bool {
	bytes := int(slowestLink * limit.Seconds())
	return c.incoming.exceeds(bytes, age) || c.outgoing.exceeds(bytes, age)
}

// watchStretch ends a stretched connection that has had no slow message for a while, since the broker
// would be late with the will. MQTT cannot change the keep alive of a connection. It also ends one
// whose broker has fallen silent.
func (c *conn) watchStretch(life context.Context) {
	usual := c.settings.longestRound()
	step := usual / 4

	for needed := time.Now(); c.sleep(life, step) == nil; {
		if c.hasSlowMessage(step, usual) {
			needed = time.Now()
		}
		if time.Since(needed) > c.settings.stretch {
			c.client.Abort(errStretchOver)
		}

		// A broker says nothing until it has the whole message, and is not heard while the queue is full.
		crossing := time.Duration(c.sending.Load()/slowestLink) * time.Second
		switch silence := c.incoming.idle(); {
		case c.queueing.Load():
			c.incoming.add(0)
		case silence > c.settings.deadAfter()+crossing:
			c.client.Abort(errTimeout)
		case silence > step:
			c.client.SendPing()
		}
	}
}

// nextStretch returns the stretch for the connection after this one.
func (c *conn) nextStretch() time.Duration {
	s := c.settings
	limit := s.longestMessage()

	switch err := c.client.Err(); {
	case errors.Is(err, errStretchOver):
		return 0
	case err == nil || limit >= s.Timeout.Or(maxStretch):
		return s.stretch
	case c.hasSlowMessage(s.longestSilence()/2, limit): // a broker that hangs up at once wants no more time
		return min(stretchFactor*limit, s.Timeout.Or(maxStretch), maxStretch)
	}
	return s.stretch
}

// storeStretch leaves a stretch for the next connection.
func (c *conn) storeStretch(stretch time.Duration) {
	if stretch == c.settings.stretch {
		return
	}

	ctx, cancel := context.WithTimeout(context.Background(), noteTimeout)
	defer cancel()
	stored := loadSession(c.bridge.Note)
	stored.Stretch = stretch
	_ = c.storeSession(ctx, stored) // otherwise the next connection ends like this one, and tries again
}
