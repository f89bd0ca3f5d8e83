package gossip

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quic-go/quic-go"
	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/util/pace"
)

// bypassPause is the time between two bypasses on one connection. It is shorter than the time for
// which a new list of unordered topics waits for its links.
const bypassPause = time.Second / 2

// oneWayStreams returns how many one-way streams a peer may open (-1: none). Only a bypass has such
// streams, so this credit announces it. Releases up to 0.4.0 grant none.
func (c Config) oneWayStreams() int64 {
	if c.ServeBypass == nil {
		return -1
	}
	return 2
}

// bypassSwitch says whether a node wants bypasses.
type bypassSwitch struct {
	on      atomic.Bool
	changed atomic.Pointer[chan struct{}] // closed and replaced when on or the roster has changed
}

// notify has each connection check whether it may have a bypass.
func (s *bypassSwitch) notify() { close(*s.changed.Swap(new(make(chan struct{})))) }

// AllowBypasses opens or ends the bypasses of this node. At first there are none. It does not block,
// and may be called before Run.
func (t *Transport) AllowBypasses(on bool) {
	if t.bypasses.on.Swap(on) != on {
		t.bypasses.notify()
	}
}

// bypassOpener opens one bypass after another on a connection.
type bypassOpener struct {
	link   *link
	credit int // see Bypass.credit

	identify func() (peer BypassPeer, allowed bool)
}

// serveBypasses keeps a bypass open while the peer is a member, until the connection ends.
func (p *peer) serveBypasses(l *link) {
	identify := func() (BypassPeer, bool) {
		member := p.role.Load().member()
		if p.t.cfg.Follows { // its roster's members may be outdated, but it dials only the latest
			member = p.addr() != ""
		}
		return BypassPeer{Number: p.number(), Key: p.key}, member
	}
	bypassOpener{link: l, credit: memberCredit, identify: identify}.run()
}

// serveBypasses keeps a bypass to a follower open, until the connection ends.
func (g *guest) serveBypasses(f Follower) {
	identify := func() (BypassPeer, bool) { return BypassPeer{Number: f.Number, Key: f.Key, Follower: true}, true }
	credit := int(g.t.guests.window.Load()) / creditShare
	bypassOpener{link: g.link, credit: credit, identify: identify}.run()
}

func (o bypassOpener) run() {
	t, ctx := o.link.t, o.link.conn.Context()
	if t.cfg.ServeBypass == nil {
		return
	}

	for ctx.Err() == nil {
		peer, allowed, changed := o.check()
		if !allowed {
			pace.Await(ctx, changed)
			continue
		}

		b := &Bypass{
			peer:       peer,
			link:       o.link,
			credit:     o.credit,
			receiptDue: pace.NewSignal(),
			hasRoom:    pace.NewSignal(),
			hasBacklog: pace.NewSignal(),
		}
		if err := b.open(o.link.conn); err != nil {
			return
		}
		err := o.serve(ctx, b)
		t.log.Debug("bypass ended", zap.Int("peer", peer.Number), zap.NamedError("reason", err))
		pace.Sleep(ctx, bypassPause)
	}
}

// serve runs the goroutines of a bypass until one of them ends or it is no longer allowed, and
// returns why.
func (o bypassOpener) serve(ctx context.Context, b *Bypass) error {
	var running sync.WaitGroup
	defer running.Wait()
	defer b.abort()
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)

	peer, allowed, changed := o.check()
	if !allowed || peer != b.peer { // the peer may have waited long before it opened its streams
		return nil
	}
	running.Go(func() { end(b.sendReceipts(ctx)) })
	running.Go(func() { end(b.readReceipts()) })
	running.Go(func() { end(b.watchBacklog(ctx)) })
	running.Go(func() { end(o.link.t.cfg.ServeBypass(ctx, b)) })

	for pace.Await(ctx, changed) {
		if peer, allowed, changed = o.check(); !allowed || peer != b.peer {
			return nil
		}
	}
	return context.Cause(ctx)
}

// check returns the peer, whether it may have a bypass, and a channel that is closed when either may
// have changed.
func (o bypassOpener) check() (peer BypassPeer, allowed bool, changed <-chan struct{}) {
	s := &o.link.t.bypasses
	changed = *s.changed.Load()
	peer, allowed = o.identify()
	return peer, allowed && s.on.Load(), changed
}

// open opens this node's streams, and waits for the peer's. If the peer does not announce bypasses,
// it waits until the connection ends.
func (s *bypassStreams) open(conn *quic.Conn) (err error) {
	ctx := conn.Context()
	if s.framesOut, err = conn.OpenUniStreamSync(ctx); err != nil {
		return err
	}
	if s.receiptsOut, err = conn.OpenUniStreamSync(ctx); err != nil {
		return err
	}
	s.framesOut.SetPriority(bypassUrgency, true)

	// The peer learns of both streams from the first bytes on the later one. If it has reset that
	// already, its streams must still be accepted, or they would be taken for those of the next bypass.
	_ = writeReceipt(s.receiptsOut, &receipt{})

	if s.framesIn, err = conn.AcceptUniStream(ctx); err != nil {
		return err
	}
	s.receiptsIn, err = conn.AcceptUniStream(ctx)
	return err
}

// abort resets all streams, which ends the bypass at the other node too.
func (s *bypassStreams) abort() {
	s.framesOut.CancelWrite(streamUnwanted)
	s.receiptsOut.CancelWrite(streamUnwanted)
	s.framesIn.CancelRead(streamUnwanted)
	s.receiptsIn.CancelRead(streamUnwanted)
}
