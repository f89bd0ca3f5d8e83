package replica

import (
	"bytes"
	"errors"
	"math"
	"unicode/utf8"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/util/codec"
)

// ErrMalformed is wrapped by all errors of DecodeCommand and Load.
var ErrMalformed = errors.New("malformed")

// DecodeCommand decodes a command that takes up all of b. It only accepts what a correct node could
// have submitted: the encoding must be canonical, and everything that may be sent to a client must
// be well-formed MQTT. The command keeps no references into b, so that a queued message does not
// keep the whole event in memory.
func DecodeCommand(b []byte) (Command, error) {
	d := newDecoder(b, level.Highest, nil)
	cmd := d.command()
	if d.Err != nil {
		return nil, d.Err
	}
	return cmd, nil
}

// decoder adds the fields of commands and records to a codec.Decoder.
type decoder struct {
	codec.Decoder
	level  uint64    // the state machine's level
	topics *interner // nil: topics are not interned
	owned  bool      // decoded messages may point into the input instead of copying it
}

func newDecoder(b []byte, level uint64, topics *interner) decoder {
	return decoder{Decoder: codec.NewDecoder(b, ErrMalformed), level: level, topics: topics}
}

// check records a failure if the condition is false. It reports whether there was no failure
// so far.
func (d *decoder) check(holds bool, what string) bool {
	if !holds {
		d.Fail(what)
	}
	return d.Err == nil
}

// require fails if the state machine is below the given level. Older releases of FoxMQ reject such
// a command as unknown, and all nodes must reach the same result.
func (d *decoder) require(level uint64) {
	d.check(d.level >= level, "not supported at this machine level")
}

func (d *decoder) header() Header {
	h := Header{
		Incarnation: d.Uvarint(),
		Number:      d.Uvarint(),
	}
	if !d.check(h.Incarnation > 0, "incarnation 0 is invalid") {
		return Header{}
	}
	return h
}

func (d *decoder) command() Command {
	d.check(len(d.Rest) <= MaxCommand, "command too long")
	cmd := d.fields(d.Byte())
	d.check(len(d.Rest) == 0, "extra bytes after the command")
	return cmd
}

// fields reads the fields of a command, which follow its kind byte.
func (d *decoder) fields(kind byte) Command {
	switch kind {
	case kindPublish:
		p := &Publish{Connection: d.connection()}
		d.message(&p.Message)
		return p
	case kindConnect:
		return d.connect()
	case kindEnd:
		return d.end()
	case kindRelease:
		return &Release{
			Connection: d.connection(),
			PacketID:   d.packetID(),
		}
	case kindSubscribe:
		return d.subscribe()
	case kindSubscribeFrom:
		return d.subscribeFrom()
	case kindRecall:
		return d.recall()
	case kindUnsubscribe:
		return d.unsubscribe()
	case kindAck:
		return d.ack()
	case kindReplay:
		return d.replay()
	case kindTick:
		return &Tick{}
	case kindPublishOnce:
		return d.publishOnce()
	case kindBan:
		return &Ban{
			Target:  d.banTarget(),
			Seconds: d.uint32(),
			Reason:  d.banReason(),
		}
	case kindUnban:
		return &Unban{Target: d.banTarget()}
	case kindSuspect:
		return d.suspect()
	case kindPiece:
		return d.piece()
	case kindFragment:
		return &Fragment{d.span()}
	case kindPart:
		return &Part{d.span()}
	case kindRise:
		return d.rise()
	case kindDisconnect:
		return d.disconnect()
	case kindPut:
		return d.put()
	case kindSetBridges, kindSteerBridge, kindImport:
		return d.bridgeCommand(kind)
	case kindJoin, kindSetQueue, kindRemoveQueue, kindRepairQueue, kindFailJob, kindSteerWorker:
		return d.workCommand(kind)
	case kindInvite, kindRevoke, kindAdmit, kindRemoveFollower, kindStartFollower:
		return d.followerCommand(kind)
	case kindStopFollower:
		d.require(level.FollowerNotices)
		return &StopFollower{}
	case kindNameFollower:
		return &NameFollower{Host: d.hostName()}
	case kindSetQuota:
		return d.setQuota()
	case kindResend:
		return d.resend()
	case kindInstructions:
		return d.instructed()
	case kindCancelTimer:
		return d.cancelTimer()
	case kindClaim:
		return d.claiming()
	case kindReleaseClaim:
		return d.releaseClaim()
	case kindFreePacketID:
		return d.freePacketID()
	case kindDropWill:
		return d.dropWill()
	case kindCheckWill:
		return d.checkWill()
	case kindHangUp:
		return d.hangUp()
	case kindForgetClaims:
		return d.forgetClaims()
	case kindCaughtUp:
		return d.caughtUp()
	case kindApprove:
		return d.approve()
	case kindRemoveSession:
		return d.removeSession()
	case kindAskLimits:
		return &AskLimits{Values: d.limitValues()}
	case kindAskTrust:
		return d.askTrust()
	case kindOfferMemory:
		return &OfferMemory{Bytes: d.memory()}
	case kindArrived:
		return d.arrived()
	case kindBefore:
		return d.before()
	case kindConfirm:
		return d.confirm()
	}
	d.Fail("unknown kind")
	return nil
}

func (d *decoder) publishOnce() *Publish {
	p := &Publish{Connection: d.connection()}
	both := d.AtMost(2*publishHasLink - 1)
	p.PacketID = uint16(both)
	p.Checksum = uint32(both >> 16)
	d.check(p.PacketID > 0 || both == publishHasLink, "packet identifier 0 is invalid")
	if p.Checksum != 0 {
		d.require(level.ReusedPacketIDs)
	}
	if both&publishHasLink != 0 {
		p.Link = d.link()
	}

	d.message(&p.Message)
	d.check(p.PacketID == 0 || p.Message.QoS == 2, "packet identifier in a message whose QoS is not 2")
	return p
}

func (d *decoder) connect() *Connect {
	c := &Connect{Connection: d.connection()}
	flags := d.flags(connectEnd)
	c.Clean = flags&connectClean != 0
	c.Bound = flags&connectBound != 0
	d.check(!c.Bound || d.level >= level.BoundClientIDs, "bound client IDs are not supported at this machine level")

	c.ClientID = string(d.clientID())
	c.User = d.user(flags&connectUser != 0)
	c.Expiry = d.uint32()
	if flags&connectMark != 0 {
		c.Mark = d.mark()
	}
	if flags&connectWillCheck != 0 {
		d.check(flags&connectWill != 0, "a CONNECT without a will has a check for it")
		c.WillCheck = d.willCheck()
	}
	if flags&connectWillRules != 0 {
		c.WillRules = d.rulesVersion()
	}

	if flags&connectWill != 0 {
		c.WillDelay = d.uint32()
		c.Will = &Message{}
		d.message(c.Will)
	}
	return c
}

func (d *decoder) end() *End {
	e := &End{Connection: d.connection()}
	flags := d.flags(endEnd)
	e.PublishWill = flags&endPublishWill != 0
	e.HasExpiry = flags&endHasExpiry != 0
	e.HasUnsent = flags&endHasUnsent != 0
	e.Failed = flags&endFailed != 0
	e.Interrupted = flags&endInterrupted != 0
	if e.Interrupted {
		d.require(level.KeptJobs)
	}
	if e.Failed {
		d.require(level.Queues)
		d.check(e.HasUnsent, "the end of a failed connection does not say which deliveries were not sent")
	}

	if e.HasExpiry {
		e.Expiry = d.uint32()
	}
	if e.HasUnsent {
		e.Unsent = d.Uvarint()
	}
	if flags&endClosure != 0 {
		e.Closure = d.closure()
	}
	return e
}

func (d *decoder) subscribe() *Subscribe {
	s := &Subscribe{
		Connection: d.connection(),
		ID:         d.uint32(),
	}
	d.check(s.ID <= maxSubscriptionID, "subscription identifier too large")

	for len(s.Subscriptions) == 0 || d.more() { // there must be at least one
		s.Subscriptions = append(s.Subscriptions, d.subscription())
		d.checkFilters(len(s.Subscriptions))
	}
	return s
}

// maxSubscriptionID is the largest subscription identifier in MQTT.
const maxSubscriptionID = 268_435_455

func (d *decoder) subscription() Subscription {
	filter, shared := d.filter()
	options := d.Byte()
	s := Subscription{
		Filter:            filter,
		QoS:               options & 3,
		NoLocal:           options&optionNoLocal != 0,
		RetainAsPublished: options&optionRetainAsPublished != 0,
		RetainHandling:    options / optionRetainHandling & 3,
		Order:             options&optionOrder != 0,
		Sender:            options&optionSender != 0,
	}
	if options&optionSnapshot == optionSnapshot && s.Order && d.level >= level.Unordered {
		s.Snapshot = true
		s.RetainHandling = 0
	}

	d.check(!s.Order || d.level >= level.Positions, "positions are not supported at this machine level")
	d.check(!s.Sender || d.level >= level.Senders, "senders are not supported at this machine level")
	d.check(s.QoS != 3, "QoS 3 is invalid")
	d.check(s.RetainHandling != 3, "retain handling 3 is invalid")
	d.check(!s.NoLocal || !shared, "a shared subscription has the option No Local")
	return s
}

func (d *decoder) unsubscribe() *Unsubscribe {
	u := &Unsubscribe{Connection: d.connection()}
	for len(u.Filters) == 0 || d.more() { // there must be at least one
		filter, _ := d.filter()
		u.Filters = append(u.Filters, filter)
		d.checkFilters(len(u.Filters))
	}
	return u
}

// checkFilters fails if a command has too many filters.
func (d *decoder) checkFilters(count int) {
	d.check(count <= MaxFilters || d.level < level.Budgets, "too many topic filters")
}

// filter reads a topic filter and reports whether it is that of a shared subscription.
func (d *decoder) filter() (filter string, shared bool) {
	filter = string(d.Block(math.MaxUint16))
	group, _, ok := topic.Parse(filter)
	d.check(ok, "invalid topic filter")
	return filter, group != ""
}

func (d *decoder) ack() *Ack {
	a := &Ack{
		Connection: d.connection(),
		Received:   d.ascending(),
		Done:       d.ascending(),
		Refused:    d.refusals(),
	}
	d.check(len(a.Received)+len(a.Done) > 0, "empty list of acknowledgements")
	return a
}

// ascending reads a list written by appendAscending. An empty list is nil.
func (d *decoder) ascending() []uint64 {
	count := d.Uvarint()
	d.check(count <= MaxAcks && count <= uint64(len(d.Rest)), "too many delivery numbers")
	if d.Err != nil || count == 0 {
		return nil
	}

	list := make([]uint64, count)
	least := uint64(0)
	for i := range list {
		step := d.Uvarint()
		d.check(step < math.MaxUint64-least, "number too large") // the next number must not overflow
		list[i] = least + step
		least = list[i] + 1
	}
	return list
}

func (d *decoder) banTarget() BanTarget {
	read := BanTarget{
		Kind:  BanKind(d.Byte()),
		Value: string(d.Block(MaxBanValue)),
	}
	t, err := NewBanTarget(read.Kind, read.Value)
	d.check(err == nil, "invalid ban target")
	d.check(t == read, "a ban's target is not in its canonical form")
	return read
}

func (d *decoder) banReason() string {
	reason := string(d.Block(MaxBanReason))
	d.check(CheckBanReason(reason) == nil, "invalid ban reason")
	return reason
}

func (d *decoder) suspect() *Suspect {
	s := &Suspect{
		Withdraw:    d.flags(suspectEnd) != 0,
		Member:      int(d.uint16()),
		Incarnation: d.Uvarint(),
	}
	d.check(s.Incarnation > 0, "incarnation 0 is invalid")
	return s
}

// connection reads the number of a connection, which must not be 0.
func (d *decoder) connection() uint64 {
	n := d.Uvarint()
	d.check(n > 0, "connection number 0 is invalid")
	return n
}

// message reads the rest of the input as a message into m.
func (d *decoder) message(m *Message) {
	flags := d.Byte()
	d.check(flags&3 != 3, "QoS 3 is invalid")
	m.QoS = flags & 3
	m.Retain = flags&flagRetain != 0
	m.HasExpiry = flags&flagExpiry != 0
	m.Direct = flags&flagDirect != 0

	m.Topic = d.topic()
	if m.Direct {
		d.require(level.DirectMessages)
		d.check(topic.IsDirect(m.Topic), "a direct message has an ordinary topic")
	}

	if flags&flagSender != 0 {
		m.Sender = d.sender()
	}
	if m.HasExpiry {
		m.Expiry = d.uint32()
	}
	if flags&flagLag != 0 {
		d.require(level.ArrivalTimes)
		m.lag = d.Byte()
		d.check(m.lag > 0, "the flag for a lag is set, but the lag is zero")
	}
	var properties []byte
	if flags&flagProperties != 0 {
		properties = d.properties()
	}
	if d.Err != nil {
		return
	}

	m.Properties = properties
	m.Payload = d.Rest
	d.Rest = nil
	if !d.owned {
		m.Detach()
	}
}

func (d *decoder) topic() string {
	name := d.Block(math.MaxUint16)
	if d.Err != nil {
		return ""
	}

	// Only valid names are interned, so a known one needs no check.
	if s, ok := d.topics.lookup(name); ok {
		return s
	}

	s := string(name)
	if !d.check(topic.ValidName(s), "invalid topic name") {
		return ""
	}
	d.topics.keep(s)
	return s
}

func (d *decoder) properties() []byte {
	b := d.Block(MaxCommand)
	d.check(len(b) > 0, "the flag for properties is set, but there are none")
	d.check(mqtt.CheckForward(b), "invalid properties")
	return b
}

// more reports whether input remains to be read, and there was no failure so far.
func (d *decoder) more() bool { return len(d.Rest) > 0 && d.Err == nil }

// bool reads a byte that must be 0 or 1.
func (d *decoder) bool() bool { return d.flags(2) == 1 }

// flags reads a byte of flags, whose value must be less than the argument end.
func (d *decoder) flags(end byte) byte {
	b := d.Byte()
	d.check(b < end, "unknown flags")
	return b
}

func (d *decoder) uint32() uint32 { return uint32(d.AtMost(math.MaxUint32)) }
func (d *decoder) uint16() uint16 { return uint16(d.AtMost(math.MaxUint16)) }

// count reads the length of a list, which must not exceed limit.
func (d *decoder) count(limit uint64) int { return int(d.AtMost(limit)) }

// packetID reads a packet identifier, which must not be 0.
func (d *decoder) packetID() uint16 {
	id := d.uint16()
	d.check(id > 0, "packet identifier 0 is invalid")
	return id
}

func (d *decoder) clientID() []byte {
	id := d.Block(math.MaxUint16)
	d.check(validClientID(id), "invalid client id")
	return id
}

// user reads the user name that appendUser wrote. The argument present comes from a flag that says
// whether there is a name.
func (d *decoder) user(present bool) string {
	if !present {
		return ""
	}

	d.require(level.UserNames)
	name := d.Block(MaxUser)
	d.check(len(name) > 0, "the flag for a user name is set, but the name is empty")
	return string(name)
}

// validClientID reports whether b is a non-empty UTF-8 string that is valid in MQTT
// [MQTT-1.5.4-1] [MQTT-1.5.4-2].
func validClientID(b []byte) bool { return len(b) > 0 && bytes.IndexByte(b, 0) < 0 && utf8.Valid(b) }
