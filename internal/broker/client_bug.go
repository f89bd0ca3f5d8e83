package broker

import (
	"fmt"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/util/panics"
)

// A panic in the work for one client ends only that client. Otherwise a message that meets a bug
// would end one node after another, as its subscriber moves on. But the node must not go on with
// shared state that is half changed, or with a lock that nobody releases. So client_bug_scope.go
// looks at the calls that the panic has interrupted. If one of them may do that, the process exits,
// and names the client.

// errBug ends the connection of a client whose work has panicked.
var errBug = cause.Bug.Err("")

// fatalBug is the value of a panic that has been logged, and must end the process.
type fatalBug struct{ error }

// contain calls f, which works for the client, and returns its panic or nil. The caller then passes
// that to reportBug, and ends the connection. A panic in shared state is not contained.
func (c *client) contain(f func()) (bug *panics.Error) {
	defer func() {
		value := recover()
		if value == nil {
			return
		}

		bug = panics.Recovered(value)
		if _, fatal := value.(fatalBug); fatal || touchesSharedState(bug.Functions) {
			c.exit(value, bug)
		}
	}()

	f()
	return nil
}

// exitOnPanic is deferred by work for the client that cannot be abandoned, such as its closing.
func (c *client) exitOnPanic() {
	if value := recover(); value != nil {
		c.exit(value, panics.Recovered(value))
	}
}

// exit logs a recovered panic with the client's name, and lets it go on.
func (c *client) exit(value any, bug *panics.Error) {
	if _, logged := value.(fatalBug); logged {
		panic(value)
	}

	c.logTo(c.broker.config.Log, zap.ErrorLevel, "bug in the work for a client; shared state may be damaged, exiting",
		zap.Error(bug), zap.String("stack", bug.Stack))
	panic(fatalBug{fmt.Errorf("bug at %s, in the work for %s", bug.Place, c.statusName())})
}

// reportBug logs and counts a contained panic. The topic is that of the message at hand, or "".
func (c *client) reportBug(bug *panics.Error, topic string) {
	b := c.broker
	where := fmt.Sprintf("%s, at %s", c.statusName(), bug.Place)
	b.lastBug.Store(&where)
	b.counters.Bugs.Add(1)

	// The client may come back at once, and again and again.
	if b.bugLogged.Allow(bug.Place + c.id) {
		c.logTo(b.config.Log, zap.ErrorLevel, "bug in the work for a client; client disconnected",
			zap.String("topic", topic), zap.Error(bug), zap.String("stack", bug.Stack))
	}
}

// closeOnPanic calls f, and closes the connection if that panics.
func (c *client) closeOnPanic(topic string, f func()) {
	if bug := c.contain(f); bug != nil {
		c.reportBug(bug, topic)
		c.close(cause.Bug)
	}
}

// CloseOnPanic is closeOnPanic for work without a message at hand. It implements netio.Owner.
func (c *client) CloseOnPanic(f func()) { c.closeOnPanic("", f) }

// goAwaited runs f on a goroutine that the connection's end waits for.
func (c *client) goAwaited(f func()) {
	c.helpers.Add(1)
	c.broker.goroutines.Go(func() {
		defer c.endHelper()
		f()
	})
}

// endHelper is deferred by the goroutines of goAwaited. After a panic the connection's end must not
// go on, since shared state may be damaged.
func (c *client) endHelper() {
	if value := recover(); value != nil {
		panic(value)
	}
	c.helpers.Done()
}

// goHelper is goAwaited for work whose panic closes the connection.
func (c *client) goHelper(f func()) { c.goAwaited(func() { c.CloseOnPanic(f) }) }

// goVital is goHelper for work that the connection's end needs. A panic ends the process.
func (c *client) goVital(f func()) {
	c.goAwaited(func() {
		defer c.exitOnPanic()
		f()
	})
}

// readContained calls a function of the reader, and returns its error, or errBug if it panics.
func (c *client) readContained(read func() error) (err error) {
	bug := c.contain(func() { err = read() })
	if bug == nil {
		return err
	}

	c.reportBug(bug, topicOfPacket(c.input.current))
	return errBug
}

// topicOfPacket returns the topic or first filter of a packet, or "". The packet may be nil.
func topicOfPacket(packet mqtt.Packet) string {
	switch p := packet.(type) {
	case *mqtt.Publish:
		return p.Topic
	case *mqtt.Subscribe:
		return p.Subscriptions[0].Filter // the decoder refuses a packet without one
	}
	return ""
}

// withState runs f for the client on the apply goroutine, as State.Do does.
func (c *client) withState(f func(*replica.Machine)) error {
	return c.broker.config.State.Do(func(m *replica.Machine) {
		defer c.exitOnPanic()
		f(m)
	})
}

// endResults is deferred by Applied. After a panic it names the client that was being served, or else
// one that the result is about. The dispatcher's state is shared, so the panic goes on.
func (d *dispatcher) endResults() {
	r, c := d.result, d.serving
	d.result = nil
	d.serving = nil

	for i := 0; r != nil && c == nil && i < len(r.Effects); i++ {
		c = d.byID[r.Effects[i].ClientID]
	}
	if c == nil {
		return
	}
	if value := recover(); value != nil {
		c.exit(value, panics.Recovered(value))
	}
}

// beginResult notes what endResults needs to know.
func (d *dispatcher) beginResult(r *effect.Result) {
	d.result = r
	d.serving = nil
}
