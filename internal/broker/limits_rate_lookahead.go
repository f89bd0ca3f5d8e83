package broker

import (
	"cmp"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/broker/netio"
	"github.com/foxmq/foxmq/internal/broker/quota"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/envelope"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/command"
)

// A slowed client's PINGREQ and acknowledgements are behind its publishes. If they waited there, its
// library would give up, or its queue would overflow. So the reader scans the input during a pause,
// and handles these packets early. It does not look beyond a packet that will end the connection.

const (
	// baseReadAhead is how many bytes of any slowed client are read ahead.
	baseReadAhead = 1 << 20
	// Reading goes on to maxReadAhead while the input takes less than longestUpload at the client's
	// rate. That bounds what a flood gains, since accepted publishes may pass without waiting.
	maxReadAhead  = 64 << 20
	longestUpload = 5 * time.Minute

	// pingDelay is how long a PINGREQ is given to be reached in order.
	pingDelay = time.Second
)

// lookahead is what the reader knows about the packets that it has scanned.
type lookahead struct {
	scanned bool              // the current packet has been scanned
	stopped bool              // the scan has reached a packet that it must not pass
	leaves  bool              // the last scanned packet is a DISCONNECT
	full    bool              // at the last scan, no more could be read ahead
	warned  bool              // see warnOfUnread
	aliases map[uint16]string // the topic aliases that scanned packets define
	charged int               // bytes of the user's PoolIncomingBytes

	answered   int   // scanned PINGREQs that have been answered
	unanswered int   // those behind them
	pingFound  int64 // when unanswered rose from 0, as a value of Broker.elapsed
	lastAnswer int64 // when the client connected, or last got an early PINGRESP
}

// beginLookahead starts a new scan at the current publish, unless an earlier one has covered it.
// The argument is nil if that publish has passed its checks.
func (s *slowdown) beginLookahead(p *mqtt.Publish) {
	if a := &s.ahead; !a.scanned {
		a.scanned = true
		a.aliases = nil
		a.stopped = p != nil && !s.keepsConnection(*p)
	}
}

// lookAhead scans the input that has arrived. It returns a channel that signals more, or nil.
func (s *slowdown) lookAhead() <-chan struct{} {
	c, a := s.client, &s.ahead
	if a.stopped || a.leaves || c.claiming.Load() != nil {
		return nil
	}

	c.source.TakeTurn()
	a.stopped = !c.source.Scan(s.judge)
	c.WakeAcked()

	if a.leaves {
		s.accept()
	}

	limit := s.readLimit()
	a.full = c.source.QueuedBytes() >= limit
	return c.source.ReadAhead(limit)
}

// warnOfUnread tells the operator, once in a slowdown, of an upload at QoS 0 that is too large to be
// read ahead. A loss could not be reported later: the node never sees the messages.
func (s *slowdown) warnOfUnread(p *mqtt.Publish) {
	c, a := s.client, &s.ahead
	if !a.full || a.warned || p.QoS > 0 {
		return
	}
	a.warned = true

	b := c.broker
	name := c.statusName()
	b.lastUnread.Store(&name)
	b.counters.UnreadUploads.Add(1)
	if b.unreadLogged.Allow(c.id) {
		c.logTo(b.config.Log, zap.WarnLevel,
			"upload at QoS 0 is far ahead of its rate limit; the unread part is lost if the connection ends",
			zap.String("hint", "publish at QoS 1 or more slowly, or raise the rate limit"))
	}
}

// readLimit returns how many bytes may be read ahead, and charges the user for them in steps. It
// leaves room in the user's share for a packet of the maximum size.
func (s *slowdown) readLimit() int {
	const step = netio.FreeBytes // the first one is not charged
	c, a := s.client, &s.ahead

	full := c.source.QueuedBytes() >= step+a.charged
	if full && s.mayReadAhead(step+a.charged) &&
		c.account().HasRoom(quota.PoolIncomingBytes, step+c.initialLimits.MaxPacketSize) {
		c.account().Charge(quota.PoolIncomingBytes, step)
		a.charged += step
	}
	return step + a.charged
}

// mayReadAhead reports whether more than the given bytes may be read ahead.
func (s *slowdown) mayReadAhead(bytes int) bool {
	if bytes < baseReadAhead {
		return true
	}

	// Large uploads must leave most of the pool to other clients, also to those of the same user.
	c, b := s.client, s.client.broker
	if bytes >= maxReadAhead || b.PoolUsed(quota.PoolIncomingBytes) >= b.PoolSize(quota.PoolIncomingBytes)/4 {
		return false
	}

	limits := b.limits.Load()
	own := quota.Limits{PublishRate: limits.MaxPublishRate, PublishBytes: limits.MaxPublishBytes}
	packets := c.source.Scanned()
	return max(own.TimeFor(packets, bytes), c.userQuota.TimeFor(packets, bytes)) < longestUpload
}

// judge looks at a packet that has been read ahead.
func (s *slowdown) judge(packet mqtt.Packet) netio.Verdict {
	c, a := s.client, &s.ahead
	if a.leaves {
		return netio.Stop
	}

	switch p := packet.(type) {
	case *mqtt.Publish:
		if !s.keepsConnection(*p) {
			return netio.Stop
		}
	case *mqtt.Puback, *mqtt.Pubrec, *mqtt.Pubcomp:
		// A worker must not finish a job before its result is published.
		if c.isWorker.Load() || !s.accept() {
			return netio.Keep
		}
		if err := c.handle(packet); err != nil {
			return netio.Stop // it has had no effect, and will fail again in its order
		}
		return netio.Remove
	case *mqtt.Pingreq:
		if a.unanswered == 0 {
			a.pingFound = c.broker.elapsed()
		}
		a.unanswered++
	case *mqtt.Disconnect:
		a.leaves = true
	case *mqtt.Pubrel, *mqtt.Subscribe, *mqtt.Unsubscribe, *mqtt.Auth:
	default:
		return netio.Stop
	}
	return netio.Keep
}

// answerPings answers the scanned PINGREQs if they are due. If they are not due yet, it returns a
// channel that signals when they are.
//
// A client that pings to confirm its publishes should keep waiting for them, so early answers are
// half a keep alive apart. Pings for the keep alive are further apart anyway, and cannot wait that
// long: MQTT.js gives up after half a keep alive.
func (s *slowdown) answerPings() <-chan time.Time {
	c, a := s.client, &s.ahead
	if a.unanswered == 0 || c.keepAlive == 0 || c.claiming.Load() != nil {
		return nil
	}

	now := c.broker.elapsed()
	keepAlive := time.Duration(c.keepAlive) * time.Second
	due := max(a.pingFound+int64(min(pingDelay, keepAlive/4)), a.lastAnswer+int64(keepAlive/2))
	if now < due {
		return time.After(time.Duration(due - now))
	}
	if !s.accept() {
		return nil
	}

	a.lastAnswer = now
	for ; a.unanswered > 0; a.unanswered-- {
		a.answered++
		_ = c.reply(&mqtt.Pingresp{}) // fails only if the connection is closing
	}
	return nil
}

// passPing counts a PINGREQ that the reader has reached, and reports whether it has its answer.
func (a *lookahead) passPing() (answered bool) {
	if a.answered > 0 {
		a.answered--
		return true
	}
	a.unanswered = max(0, a.unanswered-1)
	return false
}

// keepsConnection predicts whether the checks of publisher.process leave the connection open. It
// counts nothing, and calls no hook.
func (s *slowdown) keepsConnection(p mqtt.Publish) bool {
	c := s.client
	p.Topic = c.fromEMQXTopic(s.topicOf(&p))
	if p.Topic == "" {
		return false
	}
	if c.version == mqtt.V5 && p.QoS > 0 {
		return true // the acknowledgement can refuse it
	}

	var m command.Message
	setMessage(&m, &p)
	if topic.IsForm(m.Topic) || len(m.Properties) > 0 && mqtt.MayInstruct(m.Properties) {
		in, err := c.readInstructions(&m)
		if err != nil {
			return false
		}
		if in != nil && in.Atomic != nil {
			return !slices.ContainsFunc(in.Atomic.Messages, func(e envelope.Message) bool {
				return c.isClosedFor(in, &command.Message{
					Topic: e.Topic, Payload: e.Payload, Properties: e.Properties, QoS: p.QoS, Retain: e.Retain,
				})
			})
		}
		return !c.isClosedFor(in, &m)
	}
	return !c.isClosedFor(nil, &m)
}

// isClosedFor reports whether checkPublish or checkTrust would reject a message in a way that ends
// the connection.
func (c *client) isClosedFor(in *instructed, m *command.Message) bool {
	empty := len(m.Payload) == 0
	clears := m.Retain && empty
	switch {
	case c.dropsDenied():
		return false
	case !c.checkTopicName(m.Topic, clears), !mqtt.FitsPayload(m.Properties, m.Payload):
		return true
	case c.broker.config.StrictText && !clears && !mqtt.SafeMessage(m.Topic, m.Properties):
		return true
	case !c.denialCloses():
		return false
	case c.wouldBeForbidden(in, m):
		return true
	}

	limit := c.initialLimits.MaxPayloadSize
	return limit > 0 && len(m.Payload) > limit || !c.maySend(in, m.Topic, m.QoS, m.Retain, empty)
}

// topicOf returns the topic of a scanned publish, or "" if its alias is invalid. The publisher's own
// aliases must not change yet, since earlier publishes still need them.
func (s *slowdown) topicOf(p *mqtt.Publish) string {
	a, defined := &s.ahead, s.client.publisher.aliases
	switch {
	case p.TopicAlias == 0:
		return p.Topic
	case int(p.TopicAlias) > s.client.initialLimits.MaxTopicAliases:
		return ""
	case p.Topic != "":
		if a.aliases == nil {
			a.aliases = map[uint16]string{}
		}
		a.aliases[p.TopicAlias] = p.Topic
	case int(p.TopicAlias) <= len(defined):
		return cmp.Or(a.aliases[p.TopicAlias], defined[p.TopicAlias-1])
	}
	return a.aliases[p.TopicAlias]
}
