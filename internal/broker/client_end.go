package broker

import (
	"context"
	"errors"
	"os"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/util/pace"
	"github.com/foxmq/foxmq/internal/util/socket"
)

// closeTimeout is how long writing the last packets may take.
const closeTimeout = 2 * time.Second

// These errors mean that the client has sent DISCONNECT.
var (
	errDisconnect = errors.New("client disconnected")
	errKeepWill   = errors.New("client disconnected and wants its will published")
)

// checkHangUp reports whether a client has hung up without waiting for CONNACK. If so, the packets
// that it has left behind are read even if the answers to them cannot be written.
func (c *client) checkHangUp() bool {
	gone := socket.HungUp(c.conn)
	if gone {
		c.outbox.gone.Store(true)
	}
	return gone
}

// noteUnanswered is called for a request that has had no effect, and gets no answer. Normally the
// connection has been closed by then. One whose client has hung up may not be, and its reader could
// wait for the answer for ever. It gets a moment to reach a DISCONNECT.
func (c *client) noteUnanswered() {
	if c.outbox.gone.Load() && c.ctx.Err() == nil {
		time.AfterFunc(linger, func() { c.close(cause.Left) })
	}
}

// close starts to close the connection and does not block. A connected MQTT 5 client is sent a
// DISCONNECT with the cause's reason code, unless that is 0. Only the first call has an effect and
// returns true.
func (c *client) close(why *cause.Cause) bool {
	return c.outbox.disconnect(why, "", mqtt.Disconnect{Code: why.Code})
}

// closeUnread closes a connection that is not served.
func (c *client) closeUnread(why *cause.Cause) {
	c.recordUnnamed(why)
	c.conn.Close()
}

// closeForError is like close, with the cause that the error has.
func (c *client) closeForError(err error, code mqtt.ReasonCode) bool {
	why, detail := c.causeOf(err, true)
	return c.outbox.disconnect(why, detail, mqtt.Disconnect{Code: code})
}

// end closes the connection and returns when no other goroutine uses the client. It submits the End
// command, which tells the cluster that the connection has ended. If a client that reconnects at
// once got its CONNECT ordered before End, that would count as a takeover and publish its will
// [MQTT-3.14.4-3]. Another goroutine closes the socket, because submitting blocks while the stream
// is full.
func (c *client) end(err error) {
	c.noteEnd(err)
	c.closeForError(err, c.reason(err))
	c.recordInterruption()
	if errors.Is(err, errReceiveMaximum) {
		c.logRefusal("client disconnected: too many unfinished publishes at QoS 2; raise --max-inflight",
			zap.Int("max_inflight", c.initialLimits.MaxInflight))
	}

	sentDisconnect := errors.Is(err, errDisconnect) || errors.Is(err, errKeepWill)
	if all := c.claiming.Load(); all != nil && all.byClient && !sentDisconnect {
		c.outbox.awaitWriter() // it may have got the socket's time-out; see noteEnd
	}

	// A stuck hook still uses the read buffer.
	if c.served && !c.endIsUrgent(sentDisconnect) && !errors.Is(err, errHook) {
		c.source.ReleaseEmptyBuffer()
		if all := c.claiming.Load(); all != nil {
			c.broker.releases.Wait(c.broker.quit, c.streamKey, int(all.held.Load()))
		} else {
			c.broker.departures.Wait(c.broker.quit, c.streamKey, 0)
		}
	}
	c.goVital(func() { c.hangUp(sentDisconnect) })
	if !c.submitEnd(sendsWill(err)) && c.endMatters {
		c.endWaiter.ordered.Raise()
	}
	c.endSubmitted.Store(true)
	c.broker.removeClient(c)
	c.helpers.Wait()
}

// endIsUrgent reports whether the connection must not wait behind a crowd that leaves, because a
// lease, a job or a will depends on its end.
func (c *client) endIsUrgent(sentDisconnect bool) bool {
	return c.claiming.Load() != nil && !c.closure().ByClient || c.isWorker.Load() || sentDisconnect && c.endMatters
}

// sendsWill reports whether the will is published after this error: always, except after a normal
// DISCONNECT or a refused CONNECT.
func sendsWill(err error) bool { return !errors.Is(err, errDisconnect) && !errors.Is(err, errRefused) }

// hangUp closes the socket when the last packets have been sent. If the client has sent DISCONNECT,
// sentDisconnect is true.
func (c *client) hangUp(sentDisconnect bool) {
	c.outbox.awaitWriter()
	// Wait until the End command is ordered, if the client has a will or a persistent session. A
	// client that waits for the broker to close the connection then finds its session up to date on
	// any other node.
	if sentDisconnect && c.endMatters {
		c.endWaiter.ordered.Wait(c.broker.quit, orderTimeout)
	}
	answered := c.drainInput()
	c.outbox.recordLateTakeover(answered)
	c.broker.arrivals.Leave(&c.source)
	c.conn.Close()
}

// reason counts the error that ended the connection, and returns the reason code to send.
func (c *client) reason(err error) mqtt.ReasonCode {
	counters := &c.broker.counters
	switch protocol, isProtocol := errors.AsType[*mqtt.Error](err); {
	case errors.Is(err, errUnavailable):
		return mqtt.ServerBusy
	case errors.Is(err, errTooFast):
		counters.TooFast.Add(1)
		return mqtt.MessageRateTooHigh
	case isProtocol:
		counters.Protocol.Add(1)
		return protocol.Code
	case errors.Is(err, os.ErrDeadlineExceeded) && c.ctx.Err() == nil:
		counters.KeepAlive.Add(1)
		return mqtt.KeepAliveTimeout
	default:
		return 0
	}
}

// submitEnd submits the connection's End command after all its other commands, and reports whether
// it did. A CONNECT that is no longer needed may be withdrawn instead.
func (c *client) submitEnd(publishWill bool) bool {
	c.awaitBacklog(context.Background(), 0)

	// After a claim, End frees the name sooner.
	if !c.announced.Load() || c.endedInStream.Load() && c.claiming.Load() == nil {
		return false
	}
	withdrawn := c.handshake.reviseConnect(publishWill)
	if withdrawn {
		return false
	}

	stream := c.broker.config.Stream
	cmd, token := c.endCommand(publishWill), effect.Token{}
	if c.endMatters {
		token = effect.Token{Owner: c.endWaiter}
	}

	// A refused client's CONNECT may be partly sent, under another key. End must not pass it.
	from := c.streamKey
	if !c.served {
		from = *c.handshake.connectKey
	}

	// Submit fails only if the node or the broker stops. In that case the node tells the cluster at
	// its next start that all its earlier connections have ended.
	return stream.TrySubmit(from, cmd, token) == nil || stream.Submit(c.broker.quit, from, cmd, token) == nil
}

// endCommand returns the End command. The connection must be closing.
func (c *client) endCommand(publishWill bool) *command.End {
	failed := c.endedByClient() && !c.isLeaving() // a leaving worker's acknowledgements may have been ignored
	cmd := &command.End{Connection: c.number, Failed: failed, Closure: c.closure()}
	cmd.Interrupted = c.interruptedByNode() && c.broker.supports(level.KeptJobs)
	cmd.PublishWill = publishWill && !c.willRevoked()
	if expiry := c.input.lastExpiry; expiry != nil {
		cmd.HasExpiry, cmd.Expiry = true, *expiry
	}
	cmd.HasUnsent = (c.persistent || cmd.Failed) && !c.outbox.awaitsSession()
	cmd.Unsent = c.outbox.firstUnsent()
	return cmd
}

// orderTimeout is how long the broker waits for a connection's End command to be ordered before it
// closes the socket anyway.
const orderTimeout = 5 * time.Second

// endWaiter receives the result of a connection's End command, and then raises the signal ordered.
type endWaiter struct{ ordered pace.Signal }
