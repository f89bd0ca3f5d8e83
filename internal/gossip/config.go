package gossip

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/consensus/event"
)

// Handler is told what peers do and send. The calls for one peer never overlap and come in the
// order Connected, any number of Message, Disconnected, and so on; calls for different peers
// are concurrent.
type Handler interface {
	// Connected means that Send reaches the peer from now on.
	Connected(peer int)
	// Message delivers a well-formed message, which the handler may keep. The signatures of its
	// events have not been verified. While it blocks, nothing more is read from that peer; it must
	// return once the context of Run has ended. An error means that no correct peer sends such a
	// message: the connection is closed, and the peer blocked for a while.
	Message(peer int, m *event.Message) error
	// Disconnected means that Send no longer reaches the peer. Messages in flight may be lost.
	Disconnected(peer int)
}

// Questions answers the requests of package rpc, which are called questions. They are more frequent
// than other requests, so the transport leaves it to Questions to limit their rate. Only members
// and followers may send them, and Serve is given the sender's number.
type Questions interface {
	Server
	// Takes reports whether a request is a question, and so must be passed to this Serve instead
	// of Roster.Server.
	Takes(request []byte) bool
}

// Server answers peers' requests. Calls are concurrent, even for one peer. For a member, each call
// begins and ends between the handler's Connected and Disconnected for that peer.
type Server interface {
	// Serve writes the answer to a request, whose content the transport has not validated. If Serve
	// fails before anything was sent, the peer receives the error's text; a later error aborts the
	// answer. Written bytes are sent in chunks, and a write may block because of Config.ServeRate
	// or a peer that reads slowly. The context ends when the peer cancels or disconnects; then
	// Serve must return.
	Serve(ctx context.Context, peer int, request []byte, answer io.Writer) error
}

// Config configures a Transport. It needs Cluster, Key, Holds and Absent. There are no peers until
// [Transport.SetRoster] is called.
type Config struct {
	// Cluster is the address book that the cluster was founded with. Its hash names the cluster,
	// and a member's index in it is the member's number.
	Cluster *addressbook.Book

	// Empty means that this node's data directory has no event. Cluster is then only a guess: if
	// peers name another founding book, Run asks them for it and may end with a [FoundedError].
	// Holds reports whether this node has events by now.
	Empty bool
	Holds func() bool
	// Absent returns the members that have not yet reported over this transport that they have
	// no events.
	Absent func() []int

	Key       *ecdsa.PrivateKey // this node's private key
	Questions Questions         // nil: questions go to Roster.Server like other requests
	Log       *zap.Logger       // nil: silent

	// Follows makes this node a follower. It only dials, by default from any port, and needs
	// neither Holds nor Absent. It exchanges no messages, and answers only questions.
	Follows bool
	// Followers lets a member serve followers and strangers; nil: they are refused.
	Followers Followers
	// FollowerBytes is the memory that all connections of followers may fill; default 1 GiB. Below
	// 94 MiB, there are fewer places than MaxFollowers.
	FollowerBytes int

	// ServeBypass is called for each [Bypass]: between two members, or a follower and a member, if
	// both have this function and have called [Transport.AllowBypasses].
	//
	// The context ends with the bypass, and then the function must return. If it returns earlier, the
	// bypass ends at both nodes, and another begins after a pause. Calls are concurrent: the call for
	// a replaced connection may overlap the call for the new one.
	ServeBypass func(ctx context.Context, b *Bypass) error

	Listen string         // UDP host:port for listening and dialling; it defaults to this node's address in the roster
	Conn   net.PacketConn // if set, it is used instead of a socket on Listen; Run closes it

	// QueueMessages and QueueBytes limit the queue of messages for one peer. If either limit is
	// exceeded, the whole queue is dropped. Defaults 4,096 and 64 MiB.
	QueueMessages, QueueBytes int
	// MinBackoff and MaxBackoff bound the pause between attempts to reach a peer. It doubles with
	// each attempt, and is shortened at random by up to half. Defaults 50 ms and 2 s.
	MinBackoff, MaxBackoff time.Duration
	// KeepAlive is how long a connection may be silent before it is probed, and IdleTimeout before
	// it is closed. Defaults 1 s and 5 s.
	KeepAlive, IdleTimeout time.Duration
	// HandshakeTimeout limits the TLS handshake, and then the exchange of hellos. Default 3 s.
	// A member on a slow link gets up to three times as long.
	HandshakeTimeout time.Duration
	// Penalty is how long a peer that misbehaved is blocked. It doubles with each offence, up to
	// MaxPenalty, and is reset when the peer has behaved for MaxPenalty. Defaults 10 s and 10 min.
	Penalty, MaxPenalty time.Duration

	// ServeRate limits all answers to peers, in bytes per second, to leave room for messages and
	// other work; default 64 MiB/s. StallTimeout is how long an answer waits for a peer that does
	// not read it; default 10 s.
	ServeRate    int
	StallTimeout time.Duration
}

// DefaultQueueBytes is the default of Config.QueueBytes.
const DefaultQueueBytes = 64 << 20

func (c Config) withDefaults() Config {
	c.QueueMessages = cmp.Or(c.QueueMessages, 4096)
	c.QueueBytes = cmp.Or(c.QueueBytes, DefaultQueueBytes)
	c.MinBackoff = cmp.Or(c.MinBackoff, 50*time.Millisecond)
	c.MaxBackoff = cmp.Or(c.MaxBackoff, 2*time.Second)
	c.KeepAlive = cmp.Or(c.KeepAlive, time.Second)
	c.IdleTimeout = cmp.Or(c.IdleTimeout, 5*time.Second)
	c.HandshakeTimeout = cmp.Or(c.HandshakeTimeout, 3*time.Second)
	c.Penalty = cmp.Or(c.Penalty, 10*time.Second)
	c.MaxPenalty = cmp.Or(c.MaxPenalty, max(c.Penalty, 10*time.Minute))
	c.ServeRate = cmp.Or(c.ServeRate, 64<<20)
	c.StallTimeout = cmp.Or(c.StallTimeout, 10*time.Second)
	c.Log = cmp.Or(c.Log, zap.NewNop())
	c.FollowerBytes = cmp.Or(c.FollowerBytes, DefaultFollowerBytes)

	if c.Follows { // a follower has checked its founding book when it joined
		c.Holds = func() bool { return true }
		c.Absent = func() []int { return nil }
	}
	if c.Follows && c.Conn == nil {
		c.Listen = cmp.Or(c.Listen, anyPort)
	}
	return c
}

// Validate checks the configuration. Zero limits are valid and stand for their defaults.
func (c Config) Validate() error {
	c = c.withDefaults()
	switch {
	case c.Cluster == nil || c.Key == nil || c.Holds == nil || c.Absent == nil:
		return errors.New("cluster, key, holds and absent must be set")
	case c.Listen != "" && c.Conn != nil:
		return errors.New("listen address and connection must not both be set")
	case c.QueueMessages < 1 || c.QueueBytes < event.MaxMessage:
		return fmt.Errorf("a queue must hold a message of %d bytes", event.MaxMessage)
	case c.MinBackoff < 0 || c.MaxBackoff < c.MinBackoff:
		return errors.New("backoff must not be negative, and its maximum must not be below its minimum")
	case c.KeepAlive < 0 || c.IdleTimeout < 2*c.KeepAlive:
		return errors.New("idle timeout must be at least twice the keep-alive period")
	case c.HandshakeTimeout < 0 || c.Penalty < 0 || c.MaxPenalty < c.Penalty:
		return errors.New(
			"handshake timeout and penalty must not be negative, and the maximum penalty must not be below the penalty",
		)
	case c.ServeRate < 0 || c.StallTimeout < 0:
		return errors.New("serve rate and stall timeout must not be negative")
	}
	return nil
}
