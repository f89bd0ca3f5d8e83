package gossip

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ecdsa"
	"math"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/event"
)

// Roster says with whom a transport connects, and what for.
type Roster struct {
	// Epoch is the number of the graph whose messages are exchanged, and Domain the one under which its events are signed.
	Epoch  uint64
	Domain event.Domain
	// Peers may connect, and are dialled if they have an address. Methods, Handler and Server name them by their indexes
	// here. Their keys differ; one of them may be this node's.
	Peers []membership.Member
	// Members is how many of the first peers exchange messages. The Handler hears nothing of the others, which only ask and
	// answer.
	Members int
	Handler Handler
	Server  Server // nil: requests are refused
}

// View is a transport under one roster. It goes on naming the peers and the epoch of that roster when another is in force.
type View struct {
	roster Roster
	t      *Transport
	peers  []*peer // nil for this node
}

// seat is where a peer is in a roster.
type seat struct {
	*Roster
	index int
}

func (s *seat) member() bool { return s.index < s.Members }

// Seat puts a roster in force, before Run or while it runs. Connections with peers that are in both stay. If the handler is
// another one, it is told of them, and the old one must not block any more.
func (t *Transport) Seat(r Roster) *View {
	t.seating.Lock()
	defer t.seating.Unlock()
	old, v := t.view.Load(), &View{roster: r, t: t, peers: make([]*peer, len(r.Peers))}
	for i, m := range r.Peers {
		if t.cfg.Key.PublicKey.Equal(m.Key) {
			t.home.Store(&m)
			continue
		}
		p := old.find(m.Key)
		if p == nil {
			p = newPeer(t, m)
		}
		v.peers[i] = p
		p.move(m)
		p.seat.Store(&seat{&v.roster, i})
	}
	t.view.Store(v)
	t.entrance.open(r.Members)
	for _, p := range old.peers {
		if p != nil && !slices.Contains(v.peers, p) {
			p.stop()
		}
	}
	for _, p := range v.peers {
		if p != nil && r.Handler != old.roster.Handler {
			p.introduce()
		}
	}
	t.startPeers()
	return v
}

// startPeers starts the goroutines of new peers, if the transport runs. The caller holds seating.
func (t *Transport) startPeers() {
	for _, p := range t.peers() {
		if p != nil && p.cancel == nil && t.running != nil {
			var ctx context.Context
			ctx, p.cancel = context.WithCancel(t.running)
			t.wg.Go(func() { p.serve(ctx) })
			t.wg.Go(func() { p.dial(ctx) })
		}
	}
}

// peers returns the peers of the roster in force, and members those of them that exchange messages. This node is nil.
func (t *Transport) peers() []*peer { return t.view.Load().peers }

func (t *Transport) members() []*peer {
	v := t.view.Load()
	return v.peers[:v.roster.Members]
}

// find returns the peer with the key, or nil.
func (v *View) find(key *ecdsa.PublicKey) *peer {
	return v.peer(slices.IndexFunc(v.peers, func(p *peer) bool { return p != nil && p.key.Equal(key) }))
}

// peer returns the peer with the index, or nil.
func (v *View) peer(index int) *peer {
	if index < 0 || index >= len(v.peers) {
		return nil
	}
	return v.peers[index]
}

// introduce returns the peer's seat, whose handler then knows of the session if there is one.
func (p *peer) introduce() *seat {
	p.telling.Lock()
	defer p.telling.Unlock()
	s := p.seat.Load()
	if s.member() && (p.told == nil || p.told.Handler != s.Handler) && p.present() != nil {
		p.told = s
		s.Handler.Connected(s.index)
	}
	return s
}

// dismiss tells the handler that knows of the session that it has ended.
func (p *peer) dismiss() {
	p.telling.Lock()
	defer p.telling.Unlock()
	if p.told != nil {
		p.told.Handler.Disconnected(p.told.index)
		p.told = nil
	}
}

// newcomer stands in a hello for the number of a node that is not in the founding book. Which number it has depends on a list
// that the other side may not know yet.
const newcomer = math.MaxUint16

// founder returns the number of the node with the key in the founding book, or newcomer.
func (t *Transport) founder(key *ecdsa.PublicKey) int {
	if number, ok := t.cfg.Cluster.Find(key); ok {
		return number
	}
	return newcomer
}

// rank compares a peer with this node, in an order on which both agree: negative if the peer is the lower one.
func (t *Transport) rank(key *ecdsa.PublicKey) int {
	own := &t.cfg.Key.PublicKey
	theirs, _ := key.Bytes() // fails only for a key that no parser returns
	ours, _ := own.Bytes()
	return cmp.Or(t.founder(key)-t.founder(own), bytes.Compare(theirs, ours))
}
