package client

import (
	"context"
	"sync"
	"time"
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

	dissolved chan struct{} // closed to let all waiting calls go on together
}

// turn is the right to make one attempt.
type turn struct {
	end      func() // may be called again
	dissolve func() // dissolves the topic's line
}

// take waits for the topic's earlier turns. Without a topic it does not wait.
func (t *turns) take(ctx context.Context, topic string) (turn, error) {
	if topic == "" {
		return turn{end: func() {}, dissolve: func() {}}, nil
	}

	l := t.join(topic)
	select {
	case l.lock <- struct{}{}:
	case <-l.dissolved:
		return t.take(ctx, "")
	case <-ctx.Done():
		t.leave(topic, l)
		return turn{}, ctx.Err()
	}

	end := sync.OnceFunc(func() {
		<-l.lock
		t.leave(topic, l)
	})
	return turn{end: end, dissolve: func() { t.dissolve(topic) }}, nil
}

func (t *turns) join(topic string) *line {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.lines == nil {
		t.lines = map[string]*line{}
	}
	if t.lines[topic] == nil {
		t.lines[topic] = &line{lock: make(chan struct{}, 1), dissolved: make(chan struct{})}
	}
	t.lines[topic].calls++
	return t.lines[topic]
}

func (t *turns) leave(topic string, l *line) {
	t.mu.Lock()
	defer t.mu.Unlock()

	l.calls--
	if l.calls == 0 && t.lines[topic] == l {
		delete(t.lines, topic)
	}
}

func (t *turns) dissolve(topic string) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if l := t.lines[topic]; l != nil {
		close(l.dissolved)
		delete(t.lines, topic)
	}
}

// run calls the program's function, and ends the turn if that takes too long. If this call has
// nothing to write, the waiting ones may have nothing either, so they go on together.
func (t turn) run(change func() (writes bool)) {
	timer := time.AfterFunc(longestChange, t.end)
	defer timer.Stop()

	if !change() {
		t.dissolve()
	}
}
