package roam

import (
	"context"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/util/pace"
	"github.com/foxmq/foxmq/test/chaos/verdict"
)

// Config configures a client.
type Config struct {
	Name    string // client identifier
	World   *World
	Load    Load
	Version mqtt.Version
	Seed    uint64
	Hop     time.Duration // mean time until the client moves to another node voluntarily; 0 means never
	Home    int           // the node that the client connects to first
	Stay    bool          // the client never leaves the Home node, even if that node stops answering

	// The publisher number under which the client's wills are recorded; 0 if the client sets
	// no wills.
	Wills int
}

// retryAfter is how long a client waits before it tries another node.
const retryAfter = 100 * time.Millisecond

// sessionExpiry is how long sessions last without a connection, in seconds.
const sessionExpiry = 7 * 24 * 3600

// roamer is the part that publishers and subscribers share: it connects, moves between nodes and
// records the connections.
type roamer struct {
	cfg  Config
	rng  *rand.Rand
	node int       // the node to connect to next
	hop  time.Time // when to leave the current node voluntarily; zero means never

	mu         sync.Mutex
	conns      []verdict.Conn // guarded by mu
	wills      []verdict.Sent // one for each CONNECT; guarded by mu
	complaints []string       // guarded by mu
	goodbyes   map[string]int // counts refusals and DISCONNECTs from nodes, by reason; guarded by mu
}

func newRoamer(cfg Config) roamer {
	return roamer{cfg: cfg, rng: rand.New(rand.NewPCG(cfg.Seed, 0)), node: cfg.Home, goodbyes: map[string]int{}}
}

// run reconnects again and again and calls serve for each connection, until serve returns true or
// ctx ends.
func (c *roamer) run(ctx context.Context, serve func(ctx context.Context, l *link) (done bool)) {
	for ; ctx.Err() == nil; pace.Sleep(ctx, retryAfter) {
		if l := c.connect(); l != nil {
			done := serve(ctx, l)
			l.close()
			if done {
				return
			}
		}
		if !c.cfg.Stay {
			c.node = c.rng.IntN(len(c.cfg.World.addrs))
		}
	}
}

// connect connects to c.node, and returns nil if that fails.
func (c *roamer) connect() *link {
	boot := c.cfg.World.boot(c.node)
	p := &mqtt.Connect{Version: c.cfg.Version, ClientID: c.cfg.Name, ReceiveMaximum: uint16(8 + c.rng.IntN(200))}
	if p.Version == mqtt.V5 {
		p.SessionExpiry = sessionExpiry
	}
	if c.cfg.Wills > 0 {
		p.Will = c.makeWill()
	}
	l, ack, err := c.cfg.World.open(c.node, p)
	if err != nil {
		return nil
	}
	if ack.Code != mqtt.Success {
		c.goodbye("CONNECT", ack.Code)
	}

	// After a restart it is unknown which process answered.
	if ack.Code != mqtt.Success || c.cfg.World.boot(c.node) != boot {
		l.close()
		return nil
	}
	c.connected(ack, boot)
	return l
}

// goodbye records why a node has refused or ended a connection. A node may do so when it is busy,
// when it stops, when it finds that the cluster has declared it dead, and for the other reasons
// that are given.
func (c *roamer) goodbye(packet string, code mqtt.ReasonCode, other ...mqtt.ReasonCode) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.goodbyes[packet+": "+code.String()]++
	if !slices.Contains(append(other, mqtt.ServerUnavailable, mqtt.ServerBusy, mqtt.ServerShuttingDown), code) {
		c.complain("%s: node %d gives the unexpected reason %s", packet, c.node, code)
	}
}

func (c *roamer) connected(ack *mqtt.Connack, boot int) {
	if c.cfg.Hop > 0 {
		c.hop = time.Now().Add(time.Duration(c.rng.ExpFloat64() * float64(c.cfg.Hop)))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.conns) > 0 && !ack.SessionPresent {
		c.complain("node %d does not know the session", c.node)
	}
	c.conns = append(c.conns, verdict.Conn{Node: c.node, Boot: boot})
	c.promiseWill(verdict.Acknowledged)
}

// complain records a protocol error. The caller holds mu.
func (c *roamer) complain(format string, args ...any) {
	c.complaints = append(c.complaints, fmt.Sprintf(format, args...))
}

func (c *roamer) complainNow(format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.complain(format, args...)
}

// dispatch handles the packets that any client may get, and passes the others to handle. A nil
// packet is the end of the connection.
func (c *roamer) dispatch(l *link, packet mqtt.Packet, handle func(*link, mqtt.Packet)) {
	l.received, l.pinged = time.Now(), time.Time{}
	switch p := packet.(type) {
	case nil:
		l.err = io.EOF
	case *mqtt.Disconnect:
		c.goodbye("DISCONNECT", p.Code, mqtt.SessionTakenOver)
		l.err = io.EOF
	case *mqtt.Pingresp:
	default:
		handle(l, packet)
	}
}

// leaves reports whether the client should drop its connection now, because the node does not
// answer or the time in c.hop has come. In the second case it sometimes sends DISCONNECT first.
func (c *roamer) leaves(l *link) bool {
	now := time.Now()
	if c.cfg.Stay {
		return false
	}
	if !l.alive(now) {
		return true
	}
	if c.hop.IsZero() || now.Before(c.hop) {
		return false
	}
	if c.rng.IntN(3) == 0 {
		_ = c.disconnect(l)
	}
	return true
}

// Conns returns how often the client has connected.
func (c *roamer) Conns() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.conns)
}

// Goodbyes returns how often nodes refused or ended a connection, by reason.
func (c *roamer) Goodbyes() map[string]int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.goodbyes)
}

// makeWill creates and records the will for the next CONNECT. The test expects the will to be
// published only if that CONNECT succeeds.
func (c *roamer) makeWill() *mqtt.Will {
	c.mu.Lock()
	defer c.mu.Unlock()
	m := verdict.Message{Publisher: uint16(c.cfg.Wills), Number: uint32(len(c.wills))}
	s := c.cfg.Load.spec(m)
	sent := s.sent()
	sent.Times = 1
	c.wills = append(c.wills, sent)
	return &mqtt.Will{Topic: s.topic, Payload: c.cfg.Load.payload(m), QoS: s.qos, Retain: s.retain}
}

// promiseWill sets the fate of the latest will: Acknowledged if it must be published, Unanswered if
// it may be. The caller holds mu.
func (c *roamer) promiseWill(fate verdict.Fate) {
	if len(c.wills) > 0 {
		c.wills[len(c.wills)-1].Fate = fate
	}
}

// disconnect sends DISCONNECT. The will may still be published, if the packet is lost or the
// client's next connection is ordered first.
func (c *roamer) disconnect(l *link) error {
	c.mu.Lock()
	c.promiseWill(verdict.Unanswered)
	c.mu.Unlock()
	l.send(&mqtt.Disconnect{})
	return l.err
}

// Wills returns the client's wills as if they were the messages of a separate publisher, so that
// package verdict can check them.
func (c *roamer) Wills() verdict.Publisher {
	c.mu.Lock()
	defer c.mu.Unlock()
	return verdict.Publisher{Name: c.cfg.Name + "'s wills", Wills: true, Sent: slices.Clone(c.wills)}
}
