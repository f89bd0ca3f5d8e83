package node

import (
	"errors"
	"sync/atomic"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// mailboxSize is how many messages of one peer may wait for the loop.
const mailboxSize = 8

// mailbox holds a peer's verified messages and the changes of its connection, in order. The peer's goroutines fill it, and the
// loop empties it.
type mailbox struct {
	mail      chan mail
	connected bool        // owned by the loop
	heard     bool        // a message of this epoch has come; owned by the loop
	dropped   atomic.Bool // messages to the peer were lost, and the driver has not been told
	throttle  throttle
	bad       atomic.Uint64 // events and votes of the peer that were refused
}

// mail is a message, or without one a change of the connection.
type mail struct {
	message   *event.Message
	fresh     int // events of the message that were neither known nor too old
	connected bool
}

func newMailbox() *mailbox { return &mailbox{mail: make(chan mail, mailboxSize)} }

// Errors of messages that a correct peer does not send: it verifies what it passes on, and votes for itself alone.
var (
	errForgedEvent = errors.New("an event with a bad signature")
	errForgedVote  = errors.New("a vote with a wrong sender, round or signature")
)

// Message verifies a message from a peer, and leaves it in the peer's mailbox for loop.hear. It blocks while that is full, and
// while the peer has used too much processor time with events that are not new. A message with a forged event or vote is dropped
// with an error. While a checkpoint is being fetched, only votes are used. The node keeps references to the message.
func (n *Node) Message(from int, m *event.Message) error {
	if err := n.hearVotes(from, m.Votes); err != nil {
		return err
	}
	waste, fresh := n.waste(m.Events)
	n.slow(from, waste)
	if n.fetching.Load() {
		return nil
	}
	if !n.verify(from, m) {
		return errForgedEvent
	}
	n.deliver(from, mail{message: m, fresh: fresh}, n.stopped)
	return nil
}

// verify drops the events of a message that their creators did not sign, and reports whether all were valid.
func (n *Node) verify(from int, m *event.Message) bool {
	all := len(m.Events)
	m.Events = n.verifier.Valid(m.Events)
	n.peers[from].bad.Add(uint64(all - len(m.Events)))
	return len(m.Events) == all
}

// Connected reports that messages can be sent to the peer from now on.
func (n *Node) Connected(peer int) { n.deliver(peer, mail{connected: true}, n.stopped) }

// Disconnected reports that they no longer can.
func (n *Node) Disconnected(peer int) { n.deliver(peer, mail{}, n.stopped) }

// deliver waits until there is room in the mailbox, or gone is closed.
func (n *Node) deliver(from int, m mail, gone <-chan struct{}) {
	select {
	case n.peers[from].mail <- m:
		n.wake()
	case <-gone:
	}
}
