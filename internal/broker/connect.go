package broker

import (
	"context"
	"crypto/rand"
	"errors"
	"math"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/broker/session"
	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/util/fair"
	"github.com/foxmq/foxmq/internal/util/logging"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// assignedPrefix begins the client ids that the broker assigns.
const assignedPrefix = "auto-"

// quorumPoll is how often a client's goroutine, while it waits for the stream, checks whether the
// node still has a quorum.
const quorumPoll = 250 * time.Millisecond

// errRefused means that CONNECT was refused and answered.
var errRefused = errors.New("connect refused")

// handshake handles CONNECT. Until the CONNECT is submitted, its fields belong to the goroutine
// that reads the connection. From then until the client is admitted (CONNACK is queued), they
// belong to the goroutine that applies ordered commands.
type handshake struct {
	client     *client
	*admission // nil once the reader has seen that the client is admitted

	// undecided is the admission from the submission of the CONNECT until its final result. A client
	// can be admitted before that.
	undecided atomic.Pointer[admission]

	// connectKey is the streamKey of an older connection, so that CONNECT follows its commands. If
	// there is none, it is the client's own.
	connectKey *fair.Key

	claimed     *string // a network client's user name before a token or hook replaces it; a pointer keeps client small
	clean       bool    // CONNECT has Clean Start
	hasty       bool    // the client may have sent more before its CONNECT was ordered; only the reader uses it
	nameIsToken bool    // copied from Grant.NameIsToken
	trusted     bool    // an access rule has let the client in without a password; constant after handshake.check
	normalized  bool    // the cluster knows the user by the usual Unicode spelling; constant after handshake.check
	userSecrecy secrecy // whether the user name must be hidden; constant after handshake.check
	idSecrecy   secrecy // whether the client id must be hidden; constant after handshake.check

	secondary bool // CONNECT has mqtt.SecondaryProperty

	// The client was admitted before its CONNECT was ordered, and an earlier connection may have had a
	// will then. A node in a cluster does not know the connections that other nodes got during a stall.
	followsWill bool

	password logging.Fingerprint // finds the password in topics; constant after handshake.check
}

// admission is the part of a handshake that a connected client no longer needs.
type admission struct {
	// ctx ends if the connection closes before it is admitted. Waiting on a context allocates
	// memory that stays as long as the context does, so the handshake waits on this one and not
	// on client.ctx.
	ctx       context.Context
	cancel    context.CancelFunc
	admitted  chan struct{} // closed when the client becomes connected
	granted   UserLimits    // the limits that a login hook has set
	limits    session.Limits
	command   command.Connect // the command to submit; checkWill sets its will, orderConnect the rest
	connack   *mqtt.Connack   // the CONNACK to send on success
	reference string          // the Server Reference for a redirected client
	mark      mark            // from before the connection began
	began     int64           // when it began, as a value of Broker.elapsed; 0: only the mark is known
	contested int64           // when the CONNECT first had a rival, as a value of Broker.elapsed; 0: never
	contests  int             // how often it had one

	movedAt time.Time // when it stopped waiting for its connection to another node to end; zero: never

	connectRead   atomic.Bool  // the client's version and Maximum Packet Size are known
	interruptedBy *cause.Cause // see recordInterruption; constant once the connection is closing

	yields      bool // CONNECT has mqtt.YieldProperty
	userOmitted bool // the level was too low for the command to name the client's user

	provisional *provisional // nil unless the node has not caught up; constant after handshake.awaitNode

	keyAdopted bool // see adoptConnectKey; guarded by connTable.mu
}

// run admits the client, or refuses it and returns an error.
func (h *handshake) run() error {
	c := h.client
	defer c.broker.earlyAttempts.remove(c)

	p, err := h.readConnect()
	if err == nil {
		c.source.ReleaseEmptyBuffer() // many clients may wait for their logins at once
		err = h.check(p)
	}
	if err != nil {
		offence := c.isOffence(err)
		if p != nil && c.user == "" {
			c.user = p.Username // the claimed name, for the log
			h.noteSecrets(p, false)
		}
		c.refuse(err)
		c.reportOffence(offence)
		return errRefused
	}

	c.source.Pause()
	c.source.ReleaseEmptyBuffer() // many clients may wait to be admitted at once
	h.prepare(p)
	if !c.outbox.fits(len(h.connack.Append(nil, c.version))) {
		c.refuse(cause.AnswerTooLarge.Err(""))
		return errRefused
	}

	if err := h.orderConnect(p); err != nil {
		return err
	}

	movedAt := h.movedAt
	h.admission = nil
	c.recheckLogin()
	if c.checkDeliveries.Load() {
		c.leaveGroups()
	}
	if ended := c.endedClaims(); ended != nil {
		c.goHelper(ended.tellLater)
	}

	if !movedAt.IsZero() && c.limitsRate() {
		c.awaitLateMessages(time.Since(movedAt))
	}
	return nil
}

// readConnect reads the first packet, which must be CONNECT [MQTT-3.1.0-1] and arrive in time.
func (h *handshake) readConnect() (*mqtt.Connect, error) {
	c := h.client
	c.source.SetIdleTimeout(c.broker.config.ConnectTimeout)
	packet, err := c.source.Next()
	if bad, ok := errors.AsType[*mqtt.Error](err); ok {
		c.version = bad.Version // the protocol version for the refusal; 0 if the client's version is unknown
		if bad.Claimed != nil {
			h.noteClaimed(bad.Claimed)
		}
	}
	if err != nil {
		return nil, err
	}

	p, ok := packet.(*mqtt.Connect)
	if !ok {
		return nil, errNoConnect
	}
	c.broker.mosquitto.countReceived(p)

	c.version = p.Version
	c.maxPacket = int32(min(p.MaximumPacketSize, math.MaxInt32))
	c.terse = p.NoProblemInfo
	c.ownPositions = wantsOwnPositions(p)
	c.wantsSenders.Store(asksForSenders(p))
	h.secondary = p.UserProperties.Get(mqtt.SecondaryProperty) == "1"
	h.connectRead.Store(true)
	return p, nil
}

// errNoConnect means that the first packet is not CONNECT. It is not answered.
var errNoConnect = cause.NotMQTT.Wrap(errors.New("first packet is not CONNECT"))

// check decides whether this node accepts the client. The state machine may still refuse it.
func (h *handshake) check(p *mqtt.Connect) error {
	c := h.client
	if err := h.identify(p); err != nil {
		return err
	}
	if err := h.awaitNode(p); err != nil {
		return err
	}
	c.broker.listRestoredIDs()
	c.broker.conns.unmarkEvictable(c)

	c.bridge = h.isBridge(p)
	h.noteSecrets(p, false) // a failed login is logged, so find out first which names the log must hide
	if err := h.logIn(p); err != nil {
		return err
	}
	h.noteSecrets(p, true)
	if err := h.checkProvisionalLogin(); err != nil {
		return err
	}
	h.normalized = h.needsUsualSpelling()
	h.clean = p.CleanStart || h.meetsNamesake()

	if c.isBarred(c.user) { // a token or a hook may have named another user than CONNECT
		return errBarred
	}
	if c.broker.isBanned(c) || c.broker.config.Watch.Banned(c.address) {
		c.broker.counters.BannedConnects.Add(1)
		return cause.Banned.Err("")
	}
	if err := h.checkTrust(); err != nil {
		return err
	}
	if err := h.redirect(); err != nil {
		return err
	}

	c.prepareHooks()
	if err := h.checkWill(p); err != nil {
		return withTopic(err, logging.Without(p.Will.Topic, string(p.Password)))
	}
	if err := h.checkMemory(p); err != nil {
		return err
	}
	return h.openQuota()
}

// checkWill checks the will as if it were a PUBLISH. A will that is not permitted is an error,
// unless dropsWill removes it.
func (h *handshake) checkWill(p *mqtt.Connect) error {
	w := p.Will
	if w == nil {
		return nil
	}

	c := h.client
	m := willMessage(w)
	in, err := h.readWill(m)
	if err != nil {
		return err
	}

	rules := c.broker.rulesVersion()
	m.Direct = c.broker.isDirect(m.Topic)
	switch {
	case !c.checkTopicName(m.Topic, false):
		c.broker.counters.RefusedTopics.Add(1)
		return benignError{cause.WillInvalid.Err("the will's topic is reserved, or exceeds a limit")}
	case !c.mayPublish(m.Topic, m.QoS, m.Retain, false):
		if c.dropsWill(p) {
			p.Will = nil
			return nil
		}
		return benignError{cause.WillDenied.Err("the will's topic is not permitted")}
	case c.initialLimits.MaxPayloadSize > 0 && len(w.Payload) > c.initialLimits.MaxPayloadSize:
		return benignError{cause.WillInvalid.ErrWithCode(mqtt.PacketTooLarge, "the will exceeds max-payload-size")}
	case !mqtt.FitsPayload(w.Forward, w.Payload):
		c.broker.counters.InvalidPayloads.Add(1)
		return cause.WillInvalid.ErrWithCode(mqtt.PayloadFormatInvalid, "the will's payload is not UTF-8")
	case c.refusesText(m.Topic, m.Properties):
		return errUnsafeWill
	}

	h.noteWill(m, rules)
	own := m.Topic
	if err := h.callWillHook(m); err != nil {
		return err
	}
	if why := c.forbidsConnect(m); why != nil {
		err := c.connectRefusal(why)
		if why.right == trust.KeyPublish && c.dropsWill(p) {
			p.Will = nil
			return nil
		}
		return err
	}

	c.giveExpiry(m)
	m.Detach() // from the CONNECT, which may be far longer, and is no longer counted after the login
	h.noteFinalWill(m)
	h.command.Will = m
	h.command.WillInstructions = in.instructions()
	h.command.WillDelay = w.Delay

	if in == nil {
		return nil
	}
	code, err := in.check(c, m, own)
	if code.Failed() {
		return willRefusal{cause.WillInvalid.ErrWithCode(code, in.verdict.reason)}
	}
	return err
}

// identify assigns a client id where the client left it out [MQTT-3.1.3-6]. MQTT 3.1.1 allows that
// for clean sessions only [MQTT-3.1.3-8 of 3.1.1], and MQTT 3.1 not at all.
func (h *handshake) identify(p *mqtt.Connect) error {
	c := h.client
	c.id = p.ClientID
	if c.id != "" {
		if c.program.allowsID(c.id) {
			return nil
		}
		return cause.ClientID.Err(
			"client ids that begin with " + programIDs + " are reserved for programs that embed a node",
		)
	}

	if p.Version == mqtt.V31 || p.Version == mqtt.V311 && !p.CleanStart {
		return cause.ClientID.Err("")
	}
	c.id = assignedPrefix + rand.Text()
	if c.program != nil {
		c.id = programIDs + c.id
	}
	return nil
}

// lateRefusals maps codes of CONNACK to those of DISCONNECT, which lacks some of them.
var lateRefusals = map[mqtt.ReasonCode]mqtt.ReasonCode{
	mqtt.QuotaExceeded:            mqtt.QuotaExceeded,
	mqtt.Banned:                   mqtt.AdministrativeAction,
	mqtt.NotAuthorized:            mqtt.NotAuthorized,
	mqtt.ClientIdentifierNotValid: mqtt.NotAuthorized,
}

// refuse answers CONNECT with the error's reason code and starts to close the connection. It sends
// no answer if Logins.Silent is true, the protocol is unknown, the answer exceeds the client's
// Maximum Packet Size [MQTT-3.1.2-24], or the client has gone.
func (c *client) refuse(err error) {
	c.broker.counters.RefusedConnects.Add(1)
	c.broker.conns.markEvictable(c, 0)

	// A client that was admitted without a quorum has its CONNACK already, so it gets DISCONNECT.
	var answer *mqtt.Error
	untrusted, byTrust := errors.AsType[forbiddenConnect](err)
	switch late := errors.As(err, &answer) && c.outbox.isConnected(); {
	case late && byTrust:
		c.closeExplained(cause.TrustConnect, mqtt.NotAuthorized, untrusted.why.explanation())
	case late:
		c.closeForError(err, lateRefusals[answer.Code])
	}

	if answer != nil && (c.version == 0 || c.broker.config.Logins.Silent()) {
		answer = nil
	}
	c.outbox.refuse(err, answer)
}

// prepare sets the client's keep alive, limits and session expiry, and builds the CONNACK.
func (h *handshake) prepare(p *mqtt.Connect) {
	c := h.client
	c.streamKey = streamKey(c)
	h.connectKey = &c.streamKey
	limits := c.initialLimits

	// Only MQTT 5 clients can be told a different keep alive. An MQTT 3 client with keep alive 0
	// may be silent for ever; TCP's keep-alive probes detect when it has gone. An in-process
	// connection needs no keep alive, since the broker always notices its end.
	keepAlive := p.KeepAlive
	limit := uint16((limits.MaxKeepAlive + time.Second - 1) / time.Second)
	limited := c.version == mqtt.V5 && c.program == nil && limit > 0
	if limited && (keepAlive == 0 || keepAlive > limit) {
		keepAlive = limit
	}
	c.keepAlive = keepAlive
	c.askedKeepAlive = p.KeepAlive

	// The client may be silent for one and a half times the keep alive [MQTT-3.1.2-22].
	c.source.SetIdleTimeout(time.Duration(keepAlive) * 1500 * time.Millisecond)

	h.limits = session.Limits{
		Send:          limits.SendMaximum,
		QueueMessages: limits.MaxQueuedMessages,
		QueueBytes:    limits.MaxQueuedBytes,
	}
	if c.version == mqtt.V5 {
		h.limits.Send = min(h.limits.Send, int(p.ReceiveMaximum))
		h.limits.Receive = limits.MaxInflight
	}
	c.sendMaximum = uint16(h.limits.Send)
	if most := min(int(p.TopicAliasMaximum), limits.MaxTopicAliases); most > 0 {
		c.outbox.allowAliases(most)
	}

	c.expiry = h.grantedExpiry(p)
	c.mayExtendSession = p.SessionExpiry > 0
	c.endMatters = p.Will != nil || c.expiry > 0
	if c.endMatters {
		c.endWaiter = &endWaiter{ordered: pace.NewSignal()}
	}

	h.connack = h.buildConnack(p, keepAlive)
	h.offerChains(p, h.connack)
}

// grantedExpiry returns the session expiry interval. An MQTT 3 client gets 0 with a clean session,
// and otherwise the maximum.
func (h *handshake) grantedExpiry(p *mqtt.Connect) uint32 {
	c := h.client
	if c.version == mqtt.V5 {
		return c.broker.limitExpiry(p.SessionExpiry)
	}
	if p.CleanStart {
		return 0
	}
	return c.broker.limitExpiry(command.Never)
}

// limitExpiry limits a session expiry interval to Limits.MaxSessionExpiry.
func (b *Broker) limitExpiry(expiry uint32) uint32 {
	return uint32(min(int64(expiry), int64(b.limits.Load().MaxSessionExpiry/time.Second)))
}

// buildConnack returns the successful CONNACK. It contains the values that differ from the client's
// request or from MQTT's defaults. The Session Present flag is set later.
func (h *handshake) buildConnack(p *mqtt.Connect, keepAlive uint16) *mqtt.Connack {
	c := h.client
	limits := c.initialLimits
	ack := &mqtt.Connack{
		HasSessionExpiry:   c.expiry != p.SessionExpiry,
		SessionExpiry:      c.expiry,
		ReceiveMaximum:     uint16(limits.MaxInflight),
		MaximumPacketSize:  uint32(limits.MaxPacketSize),
		TopicAliasMaximum:  uint16(limits.MaxTopicAliases),
		HasServerKeepAlive: keepAlive != p.KeepAlive,
		ServerKeepAlive:    keepAlive,
	}

	if p.ClientID == "" {
		ack.AssignedClientID = c.id
	}
	if x := c.exchange; x != nil {
		ack.AuthMethod = x.method
		ack.AuthData = x.attempt.Reply
		x.attempt = nil
	}
	if greet := c.broker.config.Greet; greet != nil {
		ack.UserProperties = greet(c.id)
	}
	return ack
}

// isBridge reports whether an MQTT 3 client is another broker. Mosquitto's bridges set a flag in
// CONNECT. If Mosquitto's setting try_private is off, they are recognized by their will's topic
// instead, which fails if its setting "notifications" is off too.
func (h *handshake) isBridge(p *mqtt.Connect) bool {
	return p.Bridge || p.Version != mqtt.V5 && p.Will != nil && p.Will.Topic == topic.BridgeState(h.client.id)
}

// forBridge sets No Local and Retain As Published, which MQTT 3 lacks, for a client that is another
// broker: a bridge must not get its own messages back, or they would loop, and it must see which
// messages are retained.
func forBridge(subscriptions []mqtt.Subscription) {
	for i := range subscriptions {
		s := &subscriptions[i]
		s.NoLocal = !isShared(s.Filter) // [MQTT-3.8.3-4]
		s.RetainAsPublished = true
	}
}

// willDropper is implemented by a Login whose client is admitted without its will if the will is
// not permitted. Other clients are refused in that case, so that they do not rely on a will that is
// never sent.
type willDropper interface{ DropsDeniedWill() bool }

// dropsWill reports whether a will that is not permitted is dropped, and logs it if so.
func (c *client) dropsWill(p *mqtt.Connect) bool {
	l, ok := c.first.login.(willDropper)
	drops := c.dropsDenied() || ok && l.DropsDeniedWill()
	if !drops {
		return false
	}
	c.broker.counters.DeniedPublishes.Add(1)
	c.logRefusal("will dropped, the topic is not permitted",
		zap.String("topic", logging.Without(p.Will.Topic, string(p.Password))))
	return true
}
