package gossip

import (
	"bytes"
	"cmp"
	"context"
	"crypto/ecdsa"
	"math"
	"slices"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/event"
)

// Roster lists the nodes that a transport connects to, and the Handler and Server for their
// messages and requests.
type Roster struct {
	// Epoch is the number of the hashgraph whose messages are exchanged. Domain is signed along
	// with each of its events, so that they are invalid in any other hashgraph.
	Epoch  uint64
	Domain event.Domain
	// Peers are the nodes that may connect; those with an address are also dialled. The methods of
	// View, Handler and Server identify a peer by its index in this slice. The keys are distinct;
	// one of them may be this node's.
	Peers []membership.Member
	// Members is the number of peers, at the start of Peers, that exchange messages. The remaining
	// peers only send and answer requests, and the Handler is not told about them.
	Members int
	Handler Handler
	Server  Server // nil: requests are refused
}

// View is a transport bound to one roster. It keeps using that roster's indexes and epoch after the
// roster has been replaced.
type View struct {
	roster Roster
	peers  []*peer // nil for this node
}

// role is a peer's roster and its index in it.
type role struct {
	*Roster
	index int
}

func (r *role) member() bool { return r.index < r.Members }

// SetRoster replaces the roster, before or during Run. Connections to peers that are in both
// rosters stay open. If the handler changes, the new handler's Connected is called for those
// connections, and the old handler's methods must no longer block.
func (t *Transport) SetRoster(r Roster) *View {
	t.rosterMu.Lock()
	defer t.rosterMu.Unlock()
	old, v := t.view.Load(), &View{roster: r, peers: make([]*peer, len(r.Peers))}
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
		p.role.Store(&role{&v.roster, i})
	}
	t.view.Store(v)
	t.bypasses.notify()
	t.entrance.resize(r.Members)
	for _, p := range withoutSelf(old.peers) {
		if !slices.Contains(v.peers, p) {
			p.stop()
		}
	}
	for _, p := range withoutSelf(v.peers) {
		if r.Handler != old.roster.Handler {
			p.announce()
		}
	}
	t.startPeers()
	return v
}

// startPeers starts the goroutines of new peers, if the transport runs. The caller holds rosterMu.
func (t *Transport) startPeers() {
	for _, p := range withoutSelf(t.peers()) {
		if p.cancel == nil && t.running != nil {
			var ctx context.Context
			ctx, p.cancel = context.WithCancel(t.running)
			t.wg.Go(func() { p.serve(ctx) })
			t.wg.Go(func() { p.dial(ctx) })
		}
	}
}

// peers returns the peers of the current roster, and members returns those that exchange messages.
// This node's entry is nil.
func (t *Transport) peers() []*peer { return t.view.Load().peers }

func (t *Transport) members() []*peer {
	v := t.view.Load()
	return v.peers[:v.roster.Members]
}

// withoutSelf returns a copy of a roster's peers without this node's entry.
func withoutSelf(peers []*peer) []*peer {
	return slices.DeleteFunc(slices.Clone(peers), func(p *peer) bool { return p == nil })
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

// connected returns the peer with the index, and its connection or nil.
func (v *View) connected(index int) (*peer, *connection) {
	p := v.peer(index)
	if p == nil {
		return nil, nil
	}
	return p, p.currentConnection()
}

// announce returns the peer's role. If the peer is a connected member, it first makes sure that
// Connected has been called on the role's handler.
func (p *peer) announce() *role {
	p.handlerMu.Lock()
	defer p.handlerMu.Unlock()
	s := p.role.Load()
	if s.member() && (p.announced == nil || p.announced.Handler != s.Handler) && p.currentConnection() != nil {
		p.announced = s
		s.Handler.Connected(s.index)
	}
	return s
}

// announceEnd calls Disconnected on the handler on which Connected was called, if any.
func (p *peer) announceEnd() {
	p.handlerMu.Lock()
	defer p.handlerMu.Unlock()
	if p.announced != nil {
		p.announced.Handler.Disconnected(p.announced.index)
		p.announced = nil
	}
}

// newcomer replaces the member number in the hello of a node that is not in the founding book (the
// cluster's first address book). Its real number depends on a list of members that the other side
// may not know yet.
const newcomer = math.MaxUint16

// founder returns the number of the node with the key in the founding book, or newcomer.
func (t *Transport) founder(key *ecdsa.PublicKey) int {
	if number, ok := t.cfg.Cluster.Find(key); ok {
		return number
	}
	return newcomer
}

// rank orders a peer and this node by their numbers in the founding book, then by key, so that both
// get the same order. It is negative if the peer comes first.
func (t *Transport) rank(key *ecdsa.PublicKey) int {
	own := &t.cfg.Key.PublicKey
	theirs, _ := key.Bytes() // fails only for a key that no parser returns
	ours, _ := own.Bytes()
	return cmp.Or(t.founder(key)-t.founder(own), bytes.Compare(theirs, ours))
}

// location is a peer's address according to the address book.
type location struct {
	number int
	addr   string
	log    *zap.Logger // has the peer's number and address
}

func (p *peer) number() int { return p.location.Load().number }

func (p *peer) addr() string { return p.location.Load().addr }

func (p *peer) log() *zap.Logger { return p.location.Load().log }

// Move updates the members' addresses from the book. Existing connections stay; a member that is
// not connected is dialled at once. Members are matched by key, so their order does not matter, and
// one that is not in the book keeps its address.
func (t *Transport) Move(book *addressbook.Book) {
	t.rosterMu.Lock()
	defer t.rosterMu.Unlock()
	if at, ok := book.Find(&t.cfg.Key.PublicKey); ok {
		t.home.Store(&membership.Member{Number: t.home.Load().Number, Addr: book.Members[at].Addr})
	}
	for _, p := range withoutSelf(t.peers()) {
		if at, ok := book.Find(p.key); ok && p.addr() != "" {
			p.move(membership.Member{Number: p.number(), Addr: book.Members[at].Addr})
		}
	}
}

func (p *peer) locate(m membership.Member) {
	p.location.Store(&location{
		m.Number, m.Addr, p.t.log.With(zap.Int("peer", m.Number), zap.String("peer_addr", m.Addr)),
	})
}

// move sets the peer's address, aborts an attempt to reach the old one, and dials again.
func (p *peer) move(to membership.Member) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.addr() == to.Addr && p.number() == to.Number {
		return
	}
	p.locate(to)
	p.resolved = nil
	p.cancelDial()
	p.moved.Raise()
}
