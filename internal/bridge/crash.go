package bridge

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/util/pace"
	"github.com/foxmq/foxmq/internal/util/panics"
)

// A panic in a bridge's work is a "crash". It ends the owner's term, which discards the window and the
// connection. The next claim, on any node, begins at the position in the replicated state.
const (
	minCrashPause = time.Second
	maxCrashPause = time.Minute
)

var errCrashed = errors.New("a bug in FoxMQ has stopped the bridge; it starts again")

// crashes is what a runner remembers of its crashes. It is safe for concurrent use.
type crashes struct {
	mu      sync.Mutex
	last    time.Time
	problem string
	backoff pace.Backoff
}

// add records a crash.
func (c *crashes) add(caught *panics.Error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if time.Since(c.last) > lossShown {
		c.backoff = pace.Backoff{Min: minCrashPause, Max: maxCrashPause}
	}
	c.last = time.Now()

	// The panic's text may quote a payload, so only the log has it.
	c.problem = fmt.Sprintf("%v (panic at %s; the log has the stack)", errCrashed, caught.Place)
}

// pause returns how long to wait after a crash.
func (c *crashes) pause() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.backoff.Next()
}

// recent describes the last crash, or returns "" if there was none for a while.
func (c *crashes) recent() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.last) > lossShown {
		return ""
	}
	return c.problem
}

// noteCrash logs and records a panic. The topic may be empty. If the panic may have left the node's
// shared state half changed, noteCrash panics again, which ends the node.
func (r *runner) noteCrash(caught *panics.Error, topic string, fields ...zap.Field) {
	if topic != "" {
		fields = append(fields, zap.String("topic", printable(topic)))
	}
	fields = append(fields, zap.Error(caught), zap.String("stack", caught.Stack))

	if inSharedState(caught.Stack) {
		r.log.Error("panic in a part that the bridge shares with the node; stopping the node", fields...)
		go panic(caught) // no guard of this goroutine may catch it
		select {}
	}
	r.log.Error("panic in a bridge; restarting only that bridge", fields...)
	r.crashes.add(caught)
}

// sharedTypes have state that the whole node uses. These are prefixes of their methods' names.
var sharedTypes = []string{"history.(*Store)", "broker.", "node.", "node/", "replica/loss.", "gossip.", "gossip/"}

// inSharedState reports whether a panic has interrupted a method of one of the sharedTypes.
func inSharedState(stack string) bool {
	for line := range strings.Lines(stack) {
		function, ours := strings.CutPrefix(line, "github.com/foxmq/foxmq/internal/")
		for _, prefix := range sharedTypes {
			if ours && strings.HasPrefix(function, prefix) {
				return true
			}
		}
	}
	return false
}

// supervise runs f, and runs it again after each panic, until it returns or ctx ends.
func (r *runner) supervise(ctx context.Context, f func(context.Context)) {
	for {
		caught := panics.Catch(func() { f(ctx) })
		if caught == nil {
			return
		}

		r.noteCrash(caught, "")
		if !pace.Sleep(ctx, r.crashes.pause()) {
			return
		}
	}
}

// ReportPanic implements spec.Owner.
func (o *owner) ReportPanic(caught *panics.Error, topic string) { o.crash(caught, topic) }

// crash ends the owner's term because of a panic.
func (o *owner) crash(caught *panics.Error, topic string, fields ...zap.Field) {
	o.noteCrash(caught, topic, fields...)
	o.crashed.Store(true)
	o.abort()
}

// guard calls f. After a panic, it ends the term and returns errCrashed. The topic may be empty.
func (o *owner) guard(topic string, f func() error) (err error) {
	if caught := panics.Catch(func() { err = f() }); caught != nil {
		o.crash(caught, topic)
		return errCrashed
	}
	return err
}
