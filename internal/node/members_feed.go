package node

import (
	"bufio"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/codec"
	"github.com/foxmq/foxmq/internal/util/container"
)

const (
	// feedBytes bounds the size of a feed. Each event counts as its payload plus feedEach.
	feedBytes, feedEach = 64 << 20, 2 << 10
	// previousFeedKept is how long the feed of the previous graph is kept after a change of members, in ns.
	previousFeedKept = int64(time.Minute)
)

// feed holds the latest events of a graph, parents first. It serves nodes that do not gossip in that graph: learners, and members
// that had not reached its end when the others switched to the next list.
//
// Concurrency: safe for use by many goroutines.
type feed struct {
	mu      sync.Mutex
	events  container.FIFO[*event.Event] // guarded by mu
	dropped uint64                       // how many older events were dropped; guarded by mu
	bytes   int                          // guarded by mu
	over    bool                         // no more events will be added; guarded by mu
	grown   chan struct{}                // closed when events are added or the feed ends; nil: nobody waits; guarded by mu
}

func (f *feed) add(events []*event.Event) {
	if len(events) == 0 {
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, e := range events {
		f.events.Push(e)
		f.bytes += len(e.Payload) + feedEach
	}
	f.trim(feedBytes)
	f.announce()
}

// trim drops the oldest events until the feed is within bytes. The caller holds mu.
func (f *feed) trim(bytes int) {
	for ; f.bytes > bytes; f.dropped++ {
		f.bytes -= len((*f.events.First()).Payload) + feedEach
		f.events.Pop()
	}
}

// forget drops the oldest events up to the first one that was born after the round.
func (f *feed) forget(round uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for f.events.Len() > 0 && (*f.events.First()).BirthRound <= round {
		f.trim(f.bytes - 1)
	}
}

// trimFeed limits the feed to what the driver holds anyway, unless there are learners.
func (n *Node) trimFeed() {
	if p := n.driverStatus.Load(); len(n.peerSet.Load().admitted) == 0 {
		n.feed.mu.Lock()
		defer n.feed.mu.Unlock()
		n.feed.trim(p.KeptBytes + p.Kept*feedEach)
	}
}

func (f *feed) close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.over = true
	f.announce()
}

// announce wakes the readers. The caller holds mu.
func (f *feed) announce() {
	if f.grown != nil {
		close(f.grown)
		f.grown = nil
	}
}

// start returns the offset of the oldest event. ok is false if that event is too new for a node that is deciding the round.
func (f *feed) start(round uint64) (position uint64, ok bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.dropped, f.events.Len() == 0 || (*f.events.First()).BirthRound <= round
}

// at returns the event at an offset or, if it is not there yet, a channel to wait on. Both are nil if the event was dropped or the
// feed has ended.
func (f *feed) at(position uint64) (*event.Event, <-chan struct{}) {
	f.mu.Lock()
	defer f.mu.Unlock()
	switch {
	case position < f.dropped:
		return nil, nil
	case position-f.dropped < uint64(f.events.Len()):
		return *f.events.At(int(position - f.dropped)), nil
	case f.grown == nil && !f.over:
		f.grown = make(chan struct{})
	}
	return nil, f.grown
}

// feedRequest asks for an epoch's events that were born in round Birth or later, including future ones.
type feedRequest struct {
	Epoch, Birth uint64
	Pending      uint64 // the round that the asking node decides
}

func (r *feedRequest) append(dst []byte) []byte {
	dst, _ = binary.Append(append(dst, askFeed), binary.BigEndian, r) // fails only for types without a fixed size
	return dst
}

// errGone is what a peer is told that needs a log or a checkpoint first.
var errGone = errors.New("these events are no longer in memory")

// serveFeed answers a feedRequest. It writes the round that this node is deciding, and then events until the graph ends.
func (n *Node) serveFeed(ctx context.Context, request []byte, answer io.Writer) error {
	var r feedRequest
	if _, err := binary.Decode(request[1:], binary.BigEndian, &r); err != nil {
		return codec.ErrMalformed
	}
	f, pending := n.previousFeed.Load(), uint64(0)
	if p := n.driverStatus.Load(); r.Epoch == n.epoch && p != nil && !n.lacksState() {
		f, pending = n.feed, p.Pending
	} else if r.Epoch+1 != n.epoch || f == nil {
		return errNothing
	}
	position, ok := f.start(r.Pending)
	if !ok {
		return errGone
	}
	w := codec.NewWriter(answer)
	for err := w.Number(pending); err == nil; err = cmp.Or(w.Err(), ctx.Err()) {
		switch e, grown := f.at(position); {
		case e != nil:
			if position++; e.BirthRound >= r.Birth {
				_ = w.Block(e.Append(nil)) // Err returns the error
			}
		case grown == nil:
			return w.End()
		case w.Flush() == nil:
			select {
			case <-grown:
			case <-ctx.Done():
			}
		}
	}
	return cmp.Or(w.Err(), ctx.Err())
}

// readFeed gives the driver the events of a peer's feed, until the feed ends or stalls. It reports whether the peer seems too far
// ahead for its feed to help.
func (n *Node) readFeed(ctx context.Context, peer int) (tooFar bool) {
	p := n.driverStatus.Load()
	answer, err := n.requestLong(ctx, peer, &feedRequest{Epoch: n.epoch, Birth: p.Ancient, Pending: p.Pending})
	if err != nil {
		refused, ok := errors.AsType[refusal](err)
		return ok && refused.Refusal() == errGone.Error()
	}
	defer answer.close()
	in := bufio.NewReaderSize(answer, 64<<10)
	target, err := binary.ReadUvarint(in)
	f := &logReader{node: n, peer: peer, birth: p.Ancient, begin: p.Pending, pending: p.Pending}
	for more := true; more && err == nil; {
		var events []*event.Event
		if events, more, err = readPiece(in, n.domain); err == nil {
			err = f.deliver(ctx, events)
		}
	}
	return err != nil && target > p.Pending && f.pending == p.Pending
}
