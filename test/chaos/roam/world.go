// Package roam has the clients of the chaos tests. They are publishers and subscribers with
// persistent sessions that reconnect to any node, after a lost connection or at random times. They
// follow the MQTT specification packet by packet, and record what they sent and received.
//
// # Concurrency
//
// A client's Run owns the client's state, and starts one goroutine that reads from the
// connection. State that other goroutines read is guarded by the client's mutex. A World is safe
// for concurrent use.
package roam

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"sync/atomic"

	"github.com/foxmq/foxmq/test/chaos/verdict"
)

// World holds the nodes' addresses and restart counts, which all clients share.
type World struct {
	Dial func(ctx context.Context, network, addr string) (net.Conn, error) // a test may replace it before clients start

	// Drains means that nodes may send clients to another server. Set it before clients start.
	Drains bool

	addrs []string
	boots []atomic.Int32 // how often each node was started again
}

// NewWorld returns a World of nodes that listen on these addresses.
func NewWorld(addrs []string) *World {
	return &World{
		Dial:  (&net.Dialer{Timeout: dialWithin}).DialContext,
		addrs: addrs,
		boots: make([]atomic.Int32, len(addrs)),
	}
}

// Booted records that a node's process has ended, so that later connections are attributed to the
// node's next process. It returns the Conn value that identifies connections to the ended process.
func (w *World) Booted(node int) verdict.Conn {
	return verdict.Conn{Node: node, Boot: int(w.boots[node].Add(1)) - 1}
}

func (w *World) boot(node int) int { return int(w.boots[node].Load()) }

// Load defines the published messages. Each is computed from the seed, its publisher and its
// number, so a receiver can check that it is intact.
type Load struct {
	Seed uint64
	Size int    // bytes of each message; 0: most are small, some have up to 64 KiB
	Root string // the first levels of all topics; "": chaos
}

func (l Load) root() string { return cmp.Or(l.Root, "chaos") }

// Filter returns the topic filter that matches all messages.
func (l Load) Filter() string { return l.root() + "/#" }

// Sizes of messages, in bytes.
const (
	smallest = 20
	small    = 300
	medium   = 4 << 10
	large    = 64<<10 - 1 // the limit for a will
)

// spec holds the attributes of a message, from which its payload can be built.
type spec struct {
	topic  string
	qos    byte
	retain bool
	size   int
	offset int // where in the variable "filling" the payload's padding starts
}

// spec derives the attributes of m from the seed.
func (l Load) spec(m verdict.Message) spec {
	rng := rand.New(rand.NewPCG(l.Seed, uint64(m.Publisher)<<32|uint64(m.Number)))
	s := spec{
		topic:  fmt.Sprintf("%s/%d/%d", l.root(), m.Publisher, rng.IntN(5)),
		qos:    byte(rng.IntN(3)),
		retain: rng.IntN(20) == 0,
		size:   smallest + rng.IntN(small),
		offset: rng.IntN(len(filling) / 2),
	}
	switch rng.IntN(100) {
	case 0:
		s.size = medium + rng.IntN(large-medium+1)
	case 1, 2, 3, 4, 5, 6, 7, 8, 9:
		s.size = small + rng.IntN(medium)
	}
	if l.Size > 0 {
		s.size = l.Size
	}
	if s.qos == 0 {
		s.retain = false // a QoS 0 message may be lost, so the test could not know which message must be retained
	}
	if s.retain {
		s.topic = fmt.Sprintf("%s/kept/%d/%d", l.root(), m.Publisher, rng.IntN(5))
	}
	return s
}

// filling holds random bytes for padding payloads. A payload's padding starts at some offset in the
// first half.
var filling = func() []byte {
	b := make([]byte, 4*large)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b) // cannot fail
	return b
}()

// sent returns the publisher's initial record of the message, before it is sent.
func (s spec) sent() verdict.Sent {
	sent := verdict.Sent{QoS: s.qos}
	if s.retain {
		sent.Topic = s.topic
	}
	return sent
}

// payload returns the message's payload: its publisher and number, followed by padding.
func (l Load) payload(m verdict.Message) []byte {
	s := l.spec(m)
	b := fmt.Appendf(make([]byte, 0, max(s.size, smallest)), "%d %d ", m.Publisher, m.Number)
	return append(b, filling[s.offset:s.offset+max(0, s.size-len(b))]...)
}

// Parse returns the message that a payload belongs to, and an error if the payload differs from
// what was published.
func (l Load) Parse(payload []byte) (m verdict.Message, err error) {
	if _, err := fmt.Sscanf(string(payload[:min(len(payload), 32)]), "%d %d ", &m.Publisher, &m.Number); err != nil {
		return m, fmt.Errorf("payload %.32q: %w", payload, err)
	}
	if !bytes.Equal(payload, l.payload(m)) {
		return m, fmt.Errorf("%s arrived with a wrong payload of %d bytes: %.32q", m, len(payload), payload)
	}
	return m, nil
}
