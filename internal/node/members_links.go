package node

import (
	"context"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/epoch"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/util/codec"
)

// ErrTwoLinks ends Run if an epoch has ended in two different ways. That can only happen if more than f members are faulty.
var ErrTwoLinks = errors.New("peers show two different changes of the same list; this node follows neither")

// maxLinks bounds an answer with links, in bytes.
const maxLinks = 16 << 20

// links holds the links to later epochs that this node has learned of, and which epoch each peer has reached. A link (epoch.Link) is
// the signed proof of how one epoch ended and the next began.
//
// Concurrency: safe for use by many goroutines.
type links struct {
	found chan struct{} // closed when there are later links
	asks  []signal      // by peer: raised to ask that peer at once

	mu       sync.Mutex
	later    []epoch.Link // verified, from the current epoch on; guarded by mu
	ahead    map[int]bool // peers that have shown such links; guarded by mu
	hasState map[int]bool // peers that reported a state of this epoch or a later one; guarded by mu
}

func newLinks(peers int) *links {
	l := &links{found: make(chan struct{}), ahead: map[int]bool{}, hasState: map[int]bool{}}
	for range peers {
		l.asks = append(l.asks, make(signal, 1))
	}
	return l
}

// known returns the later links.
func (l *links) known() []epoch.Link {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.later
}

// of reports whether a peer has shown later links, and whether it has a state of this epoch or a later one.
func (l *links) of(peer int) (ahead, holds bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.ahead[peer], l.hasState[peer]
}

// notSwitched returns the slots of the members that are not known to have a state of this epoch.
func (n *Node) notSwitched() (places []int) {
	for place := range n.peers {
		if _, holds := n.links.of(place); !holds && (place != n.cfg.Self || n.lacksState()) {
			places = append(places, place)
		}
	}
	return places
}

// receiveLinks verifies the links that a peer has sent, which begin at the current epoch, and records them if they are valid.
func (n *Node) receiveLinks(peer int, shown []epoch.Link) {
	if _, err := n.notes.Follow(shown, n.founders, n.cfg.Domain); err != nil || len(shown) == 0 {
		return
	}
	n.links.mu.Lock()
	n.links.ahead[peer] = true
	n.links.mu.Unlock()
	n.addLinks(shown)
	n.switcher.news.raise()
}

// addLinks records verified links, which begin at the current epoch.
func (n *Node) addLinks(shown []epoch.Link) {
	l := n.links
	l.mu.Lock()
	defer l.mu.Unlock()
	for i := range min(len(shown), len(l.later)) {
		if shown[i].Next() != l.later[i].Next() {
			if shown[i].Change != nil || l.later[i].Change != nil { // of two links made by recovery, the first one wins
				n.fail(ErrTwoLinks)
			}
			return
		}
	}
	if len(l.later) == 0 {
		close(l.found)
	}
	if len(shown) > len(l.later) {
		l.later = shown
	}
}

// watchPeer asks a peer for links until ctx is done. It asks more often while this node waits for a link, or for the peer to switch.
func (n *Node) watchPeer(ctx context.Context, peer int) {
	for pause := time.Duration(0); n.links.asks[peer].await(ctx, pause); {
		later := n.list.Number > 1
		if later || !n.member() || n.listIsOld() || n.Level() >= membership.Level {
			n.askLinks(ctx, peer)
		}
		pause = askEvery
		if _, holds := n.links.of(peer); later && !holds || n.learner() && n.lacksState() || n.listIsOld() || n.ended() {
			pause = askSoonest
		}
	}
}

func (n *Node) askLinks(ctx context.Context, peer int) {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	b, err := n.requestShort(ctx, peer, binary.AppendUvarint([]byte{askLinks}, n.epoch), maxLinks)
	if err != nil || len(b) == 0 {
		return
	}
	n.links.mu.Lock()
	n.links.hasState[peer] = b[0] == 1
	n.links.mu.Unlock()
	if shown, err := epoch.DecodeLinks(b[1:]); err == nil {
		n.receiveLinks(peer, shown)
	}
	if n.left {
		n.switcher.news.raise()
	}
}

// serveLinks answers an askLinks request: whether this node has a state of the peer's epoch or a later one, and the links from that
// epoch on.
func (n *Node) serveLinks(request []byte, answer io.Writer) error {
	at, size := binary.Uvarint(request[1:])
	if size <= 0 {
		return codec.ErrMalformed
	}
	b := []byte{0}
	if n.epoch >= at && !n.lacksState() {
		b[0] = 1
	}
	all := slices.Concat(n.notes.Links, n.links.known())
	for _, l := range all[min(at, uint64(len(all))):] {
		b = l.Append(b)
	}
	_, err := answer.Write(b)
	return err
}
