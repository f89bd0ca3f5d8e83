package gossip

import (
	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/cluster/membership"
)

// location is a peer's address according to the address book.
type location struct {
	number int
	addr   string
	log    *zap.Logger // has the peer's number and address
}

func (p *peer) number() int { return p.location.Load().number }

func (p *peer) addr() string { return p.location.Load().addr }

func (p *peer) log() *zap.Logger { return p.location.Load().log }

// Move updates the members' addresses from the book. Existing connections stay; a member that is not connected is dialled at once.
// Members are matched by key, so their order does not matter, and one that is not in the book keeps its address.
func (t *Transport) Move(book *addressbook.Book) {
	t.rosterMu.Lock()
	defer t.rosterMu.Unlock()
	if at, ok := book.Find(&t.cfg.Key.PublicKey); ok {
		t.home.Store(&membership.Member{Number: t.home.Load().Number, Addr: book.Members[at].Addr})
	}
	for _, p := range t.peers() {
		if p == nil || p.addr() == "" {
			continue
		}
		if at, ok := book.Find(p.key); ok {
			p.move(membership.Member{Number: p.number(), Addr: book.Members[at].Addr})
		}
	}
}

func (p *peer) locate(m membership.Member) {
	p.location.Store(&location{m.Number, m.Addr, p.t.log.With(zap.Int("peer", m.Number), zap.String("peer_addr", m.Addr))})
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
	select {
	case p.moved <- struct{}{}:
	default:
	}
}
