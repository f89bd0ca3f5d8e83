package replica

import "encoding/binary"

// The kinds of commands, the first byte of their encodings.
const (
	kindPublish = iota + 1
	kindConnect
	kindEnd
	kindRelease
	kindSubscribe
	kindUnsubscribe
	kindAck
	kindTick
	kindPublishOnce // a Publish with a packet identifier or a Link
	kindBan
	kindUnban
	kindSuspect
	kindRise
	kindDisconnect
	kindPut
	kindApprove
	kindConfirm
	kindReplay
	kindSetBridges
	kindSteerBridge
	kindImport
	kindPiece
	kindSubscribeFrom
	kindRecall
	kindJoin // a Subscribe with QueueTerms
	kindSetQueue
	kindRemoveQueue
	kindSetQuota
	kindResend
	kindInstructions // Instructions, followed by a Publish or a Connect
	kindCancelTimer
	kindClaim // a Lease, followed by a Subscribe
	kindCaughtUp
	kindFragment
	kindPart
	kindForgetClaims
	kindRepairQueue
	kindFailJob
	kindSteerWorker
)

// The kinds of commands about capacity.
const (
	kindAskLimits = iota + 64
	kindOfferMemory
)

// The later kinds of commands about sessions.
const (
	kindRemoveSession = iota + 80
	kindHangUp
	kindDropWill
	kindReleaseClaim
	kindFreePacketID
	kindCheckWill
)

// The kinds of commands about followers.
const (
	kindInvite = iota + 96
	kindRevoke
	kindAdmit
	kindRemoveFollower
	kindStartFollower
	kindStopFollower
	kindNameFollower
)

// kindAskTrust is the kind of the vote on trust.toml.
const kindAskTrust = 72

// The kinds of times that precede a command.
const (
	kindBefore = iota + 112
	kindArrived
)

// The flags of a message's encoding. Its two lowest bits are the QoS.
const (
	flagRetain = 1 << (iota + 2)
	flagExpiry
	flagProperties
	flagDirect
	flagSender
	flagLag
)

// The flags of a Connect's encoding.
const (
	connectClean = 1 << iota
	connectWill
	connectUser
	connectBound
	connectMark
	connectWillCheck
	connectWillRules
	connectEnd
)

// The flags of an End's encoding.
const (
	endPublishWill = 1 << iota
	endHasExpiry
	endHasUnsent
	endFailed
	endClosure
	endInterrupted
	endEnd
)

// The flags of a Suspect's encoding.
const (
	suspectWithdraw = 1 << iota
	suspectEnd
)

// The options of a subscription's encoding. The two lowest bits are the QoS. The retain handling
// takes two bits as well.
const (
	optionNoLocal = 1 << (iota + 2)
	optionRetainAsPublished
	optionRetainHandling
	optionOrder  = optionRetainHandling << 2
	optionSender = optionOrder << 1

	// No bit is left, so a snapshot has the retain handling that MQTT does not use.
	optionSnapshot = 3 * optionRetainHandling
)

// Append appends the header's encoding.
func (h Header) Append(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, h.Incarnation)
	return binary.AppendUvarint(dst, h.Number)
}

// Append implements Command.
func (p *Publish) Append(dst []byte) []byte {
	dst = appendArrival(dst, p.Arrived, p.Expected)
	dst = p.Instructions.appendPrefix(dst)

	var id uint64
	if p.PacketID != 0 {
		id = uint64(p.Checksum)<<16 | uint64(p.PacketID)
	}

	switch {
	case p.Link != Link{}:
		dst = appendHead(dst, kindPublishOnce, p.Connection)
		dst = appendNumbers(dst, id|publishHasLink, p.Link.After, p.Link.Number)
		dst = append(dst, bit(p.Link.RefuseExpired, 1))
	case id != 0:
		dst = appendHead(dst, kindPublishOnce, p.Connection)
		dst = binary.AppendUvarint(dst, id)
	default:
		dst = appendHead(dst, kindPublish, p.Connection)
	}
	return p.Message.append(dst)
}

// Append implements Command.
func (c *Connect) Append(dst []byte) []byte {
	flags := bit(c.Clean, connectClean) |
		bit(c.Will != nil, connectWill) |
		bit(c.User != "", connectUser) |
		bit(c.Bound, connectBound) |
		bit(c.Mark != nil, connectMark) |
		bit(c.WillCheck != nil, connectWillCheck) |
		bit(c.WillRules != nil, connectWillRules)

	dst = c.WillInstructions.appendPrefix(dst)
	dst = appendHead(dst, kindConnect, c.Connection)
	dst = append(dst, flags)
	dst = appendString(dst, c.ClientID)
	dst = appendUser(dst, c.User)
	dst = binary.AppendUvarint(dst, uint64(c.Expiry))
	dst = c.Mark.append(dst)
	dst = c.WillCheck.append(dst)
	dst = c.WillRules.append(dst)
	if c.Will == nil {
		return dst
	}

	dst = binary.AppendUvarint(dst, uint64(c.WillDelay))
	return c.Will.append(dst)
}

// Append implements Command.
func (e *End) Append(dst []byte) []byte {
	flags := bit(e.PublishWill, endPublishWill) |
		bit(e.HasExpiry, endHasExpiry) |
		bit(e.HasUnsent, endHasUnsent) |
		bit(e.Failed, endFailed) |
		bit(e.Interrupted, endInterrupted) |
		bit(e.Closure != nil, endClosure)

	dst = appendHead(dst, kindEnd, e.Connection)
	dst = append(dst, flags)
	if e.HasExpiry {
		dst = binary.AppendUvarint(dst, uint64(e.Expiry))
	}
	if e.HasUnsent {
		dst = binary.AppendUvarint(dst, e.Unsent)
	}
	return e.Closure.append(dst)
}

// Append implements Command.
func (r *Release) Append(dst []byte) []byte {
	dst = appendHead(dst, kindRelease, r.Connection)
	return binary.AppendUvarint(dst, uint64(r.PacketID))
}

// Append implements Command.
func (s *Subscribe) Append(dst []byte) []byte {
	dst = s.Lease.appendPrefix(dst)
	dst = s.Queues.append(dst)
	dst = s.appendHead(dst)
	dst = binary.AppendUvarint(dst, uint64(s.ID))
	for i := range s.Subscriptions {
		dst = s.Subscriptions[i].append(dst)
	}
	return dst
}

func (s *Subscription) append(dst []byte) []byte {
	options := s.QoS |
		bit(s.NoLocal, optionNoLocal) |
		bit(s.RetainAsPublished, optionRetainAsPublished) |
		s.RetainHandling*optionRetainHandling |
		bit(s.Snapshot, optionSnapshot) |
		bit(s.Order, optionOrder) |
		bit(s.Sender, optionSender)

	dst = appendString(dst, s.Filter)
	return append(dst, options)
}

// Append implements Command.
func (u *Unsubscribe) Append(dst []byte) []byte {
	dst = appendHead(dst, kindUnsubscribe, u.Connection)
	for _, filter := range u.Filters {
		dst = appendString(dst, filter)
	}
	return dst
}

// Append implements Command.
func (a *Ack) Append(dst []byte) []byte {
	dst = appendHead(dst, kindAck, a.Connection)
	dst = appendAscending(dst, a.Received)
	dst = appendAscending(dst, a.Done)
	if len(a.Refused) > 0 {
		dst = appendAscending(dst, a.Refused)
	}
	return dst
}

// appendAscending appends a strictly ascending list. It writes the length, the first number, and
// then for each further number the difference number - previous - 1.
func appendAscending(dst []byte, list []uint64) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(list)))

	least := uint64(0)
	for _, n := range list {
		dst = binary.AppendUvarint(dst, n-least)
		least = n + 1
	}
	return dst
}

// Append implements Command.
func (c *Ban) Append(dst []byte) []byte {
	dst = append(dst, kindBan)
	dst = c.Target.appendTarget(dst)
	dst = binary.AppendUvarint(dst, uint64(c.Seconds))
	return appendString(dst, c.Reason)
}

// Append implements Command.
func (c *Unban) Append(dst []byte) []byte {
	dst = append(dst, kindUnban)
	return c.Target.appendTarget(dst)
}

func (t *BanTarget) appendTarget(dst []byte) []byte {
	dst = append(dst, byte(t.Kind))
	return appendString(dst, t.Value)
}

// Append implements Command.
func (c *Suspect) Append(dst []byte) []byte {
	dst = append(dst, kindSuspect, bit(c.Withdraw, suspectWithdraw))
	return appendNumbers(dst, uint64(c.Member), c.Incarnation)
}

// Append implements Command.
func (*Tick) Append(dst []byte) []byte { return append(dst, kindTick) }

// append appends the message's encoding. The payload comes last and has no length, as it extends to
// the end of the command.
func (m *Message) append(dst []byte) []byte {
	flags := m.QoS |
		bit(m.Retain, flagRetain) |
		bit(m.HasExpiry, flagExpiry) |
		bit(len(m.Properties) > 0, flagProperties) |
		bit(m.Direct, flagDirect) |
		bit(m.Sender != nil, flagSender) |
		bit(m.lag > 0, flagLag)

	dst = append(dst, flags)
	dst = appendString(dst, m.Topic)
	if m.Sender != nil {
		dst = m.Sender.append(dst)
	}
	if m.HasExpiry {
		dst = binary.AppendUvarint(dst, uint64(m.Expiry))
	}
	if m.lag > 0 {
		dst = append(dst, m.lag)
	}
	if len(m.Properties) > 0 {
		dst = binary.AppendUvarint(dst, uint64(len(m.Properties)))
		dst = append(dst, m.Properties...)
	}
	return append(dst, m.Payload...)
}

func appendHead(dst []byte, kind byte, connection uint64) []byte {
	dst = append(dst, kind)
	return binary.AppendUvarint(dst, connection)
}

func appendString(dst []byte, s string) []byte {
	dst = binary.AppendUvarint(dst, uint64(len(s)))
	return append(dst, s...)
}

func bit(set bool, flag byte) byte {
	if set {
		return flag
	}
	return 0
}

// appendUser appends a user name, unless it is empty. The caller sets a flag that tells the decoder
// whether a name follows.
func appendUser(dst []byte, user string) []byte {
	if user == "" {
		return dst
	}
	return appendString(dst, user)
}
