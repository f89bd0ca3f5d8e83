package replica

import (
	"math"

	"github.com/foxmq/foxmq/internal/cluster/level"
)

// A SUBSCRIBE with the user property SenderProperty gets each message with the other two.
const (
	SenderProperty       = "foxmq-sender"
	SenderUserProperty   = "foxmq-sender-user"
	SenderClientProperty = "foxmq-sender-client"
)

// Sender identifies the connection that published a message. It is immutable, and all messages of a connection share it.
type Sender struct {
	User      string // "" for an anonymous client, a program or a bridge
	ClientID  string
	Connected uint64 // index of the connection's CONNECT; 0 if that is unknown
}

// senderOf returns the Sender for the messages of a session, or nil below level.Shares.
func (m *Machine) senderOf(s *session) *Sender {
	if s.sender == nil && m.level >= level.Shares {
		s.sender = &Sender{User: s.user, ClientID: s.client, Connected: s.connectedAt}
	}
	return s.sender
}

// size returns how much the sender, which may be nil, adds to the size of a message. Short names add nothing.
func (s *Sender) size() int {
	if s == nil {
		return 0
	}
	return max(0, len(s.User)+len(s.ClientID)-freeClientID)
}

func (s *Sender) append(dst []byte) []byte {
	return appendNumbers(appendString(appendString(dst, s.User), s.ClientID), s.Connected)
}

func (d *decoder) sender() *Sender {
	d.require(level.Shares)
	user, client := d.Block(MaxUser), d.Block(math.MaxUint16)
	if !validClientID(client) {
		d.Fail("sender")
	}
	return &Sender{User: string(user), ClientID: string(client), Connected: d.Uvarint()}
}

// namespace is the scope of names that clients choose, such as the ID in foxmq-once. Each user has one, and so has each anonymous client.
// The programs that embed a node share one with the API.
type namespace struct {
	Holder        // is charged for the things that have the names
	client string // of an anonymous client, shortened like a user's name; otherwise ""
}

func (s *session) namespace() namespace {
	n := namespace{Holder: s.account.Holder}
	if n.Holder == (Holder{Kind: UserHolder}) {
		n.client = UserNamed(s.client).Name
	}
	return n
}

func (n namespace) append(dst []byte) []byte {
	return appendString(appendString(append(dst, byte(n.Kind)), n.Name), n.client)
}

func (l *loader) namespace() namespace {
	d := &l.decoder
	n := namespace{Holder{HolderKind(d.Byte()), string(d.Block(maxHolderName))}, string(d.Block(maxHolderName))}
	l.check(n.Kind == UserHolder || n.Kind == OperatorHolder, "namespace")
	return n
}

// asksForSender reports whether a session has a subscription that matches the topic of a direct message and asks for senders.
func (m *Machine) asksForSender(to *session, name string) (asks bool) {
	if len(to.subscriptions) > 0 {
		m.sessions.filters.Match(name, func(s *session, sub subscriptionOptions) { asks = asks || s == to && sub.sender })
	}
	return asks
}
