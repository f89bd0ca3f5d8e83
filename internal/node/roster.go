package node

import (
	"context"
	"errors"
	"io"
	"slices"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/event"
)

// Network connects a Host with the peers of its nodes.
type Network interface {
	// Seat puts a roster in force, and returns the transport to its peers. Calls do not overlap.
	Seat(r *Roster) Transport
}

// Roster says whom a node talks to. Transport and Serve name peers by their indexes in it, which stay the same in all
// rosters of a node but for those of learners.
type Roster struct {
	Node *Node // takes the messages of the members
	// Peers are the members by place, then former members, the latest first, then those of Config.Expected, then learners. This
	// node is one of them.
	Peers   []membership.Member
	Members int
	Former  int

	admitted []*membership.List // their newcomers are the learners
}

// maxFormer is how many former members can still ask why they are not let in.
const maxFormer = event.MaxMembers

// newRoster returns the roster with the newcomers of the admitted lists.
func (n *Node) newRoster(admitted []*membership.List) *Roster {
	all := &membership.List{Members: slices.Clone(n.list.Members)}
	for i := len(n.lists) - 2; i >= 0 && len(all.Members) < len(n.peers)+maxFormer; i-- {
		all.Members = append(all.Members, n.lists[i].Without(all)...)
	}
	r := &Roster{Node: n, Members: len(n.peers), Former: len(all.Members) - len(n.peers), admitted: admitted}
	if e := n.cfg.Expected; e != nil && e.Number > n.list.Number {
		all.Members = append(all.Members, e.Without(all)...)
	}
	for _, l := range admitted {
		all.Members = append(all.Members, l.Without(all)...)
		if own := l.Find(&n.cfg.Key.PublicKey); own >= 0 && n.member() && n.list.Members[n.cfg.Self].Addr == "" {
			all.Members[n.cfg.Self] = l.Members[own] // a node that was alone has no other address
		}
	}
	r.Peers = all.Members
	return r
}

// Dials reports whether the peer is worth dialling. Former members are not, nor those that are known to have left since.
func (r *Roster) Dials(peer int) bool {
	if peer < r.Members {
		return !r.Node.early() || r.Node.cfg.Expected.Find(r.Peers[peer].Key) >= 0
	}
	return peer >= r.Members+r.Former
}

// errNotAllowed is what a peer is told that may not send a request.
var errNotAllowed = errors.New("the asking node may not ask that here")

// Serve is Node.Serve for those who may ask.
func (r *Roster) Serve(ctx context.Context, peer int, request []byte, answer io.Writer) error {
	learns := slices.ContainsFunc(r.admitted, func(l *membership.List) bool { return l.Find(r.Peers[peer].Key) >= 0 })
	switch kind := request[0]; {
	case kind == askReady && (peer < r.Members || !learns):
		return errNotAllowed
	case peer < r.Members, kind == askLinks, kind == askStand:
	case !learns || !slices.Contains([]byte{askCheckpoint, askLog, askFeed, askReady}, kind):
		return errNotAllowed
	}
	select {
	case <-r.Node.seated:
		return r.Node.Serve(ctx, peer, request, answer)
	case <-ctx.Done():
		return ctx.Err()
	}
}

// admit lets the newcomers of approved lists in, and those of other lists out.
func (n *Node) admit() {
	if !n.member() {
		return
	}
	lists := n.livePoll().Admitted(n.list, n.number())
	if !slices.EqualFunc(lists, n.roster.Load().admitted, func(a, b *membership.List) bool { return a.Digest() == b.Digest() }) {
		n.roster.Store(n.newRoster(lists))
		n.network.Seat(n.roster.Load())
	}
}

// named returns the log field with a peer's number.
func (n *Node) named(peer int) zap.Field {
	if peers := n.roster.Load().Peers; peer < len(peers) {
		return zap.Int("member", peers[peer].Number)
	}
	return zap.Skip() // a learner that has just been let out
}

// Request sends a request to the member with that number.
func (n *Node) Request(ctx context.Context, member int, request []byte) (io.ReadCloser, error) {
	if !n.member() {
		return nil, errors.New("this node is no member; ask one that is")
	}
	select {
	case <-n.seated:
		return n.transport.Request(ctx, n.list.Place(member), request)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
