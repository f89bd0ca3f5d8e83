package client

import (
	"context"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/util/pace"
)

// longestChange is how long the program's function may keep a turn. One that runs for longer may be
// waiting for a call that is in line behind it.
const longestChange = 250 * time.Millisecond

// turns lets a client repeat its changes of a topic one at a time, since they would only conflict
// with each other. The zero value is ready for use.
type turns struct {
	mu    sync.Mutex
	lines map[string]*line // by topic; guarded by mu
}

// line has the calls that change one topic.
type line struct {
	lock  chan struct{} // capacity 1: held during a turn
	calls int           // that hold the lock or wait for it; guarded by turns.mu
}

// turn is the right to make one attempt.
type turn struct {
	end func() // may be called again
}

// take waits for the topic's earlier turns. Without a topic it does not wait.
func (t *turns) take(ctx context.Context, topic string) (turn, error) {
	if topic == "" {
		return turn{end: func() {}}, nil
	}

	l := t.join(topic)
	if !pace.Send(ctx, l.lock, struct{}{}) {
		t.leave(topic, l)
		return turn{}, ctx.Err()
	}

	end := sync.OnceFunc(func() {
		<-l.lock
		t.leave(topic, l)
	})
	return turn{end: end}, nil
}

func (t *turns) join(topic string) *line {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.lines == nil {
		t.lines = map[string]*line{}
	}
	if t.lines[topic] == nil {
		t.lines[topic] = &line{lock: make(chan struct{}, 1)}
	}
	t.lines[topic].calls++
	return t.lines[topic]
}

func (t *turns) leave(topic string, l *line) {
	t.mu.Lock()
	defer t.mu.Unlock()

	l.calls--
	if l.calls == 0 {
		delete(t.lines, topic)
	}
}

// run calls the program's function, and ends the turn if that takes too long.
func (t turn) run(change func() error) error {
	timer := time.AfterFunc(longestChange, t.end)
	defer timer.Stop()
	return change()
}
