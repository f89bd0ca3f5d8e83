package node

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/node/checkpoint"
	"github.com/foxmq/foxmq/internal/util/codec"
)

const (
	// pieceEvents and pieceBytes bound how much of a peer's log is read at a time, except for a single event that is larger.
	// The driver takes a message with more events for an incomplete answer, and would ask for the rest.
	pieceEvents = 15
	pieceBytes  = 1 << 20
	// maxEvent bounds an event in a log, in bytes. One with the largest payload and the most parents is smaller.
	maxEvent = 18 << 20
	// idleLog is how many bytes of a log may be read without a round being decided. Each event counts idleEach extra bytes, roughly
	// what arrives while its signature is verified.
	idleLog  = 512 << 20
	idleEach = 4 << 10
	// farBehind is a number of rounds with two uses. The node stops reading a log whose events are this much older than it needs,
	// because gossip has meanwhile moved it further. And it asks for a log again if the last one advanced it this much.
	farBehind = 64
	// activePatience is how long a node without Config.Prove must be active before it stops reading a log, in ns.
	activePatience = int64(time.Second)
)

// Reasons to stop reading a peer's log.
var (
	errForged = errors.New("an event is not signed by its creator")
	errOld    = errors.New("an event is older than requested")
	errIdle   = errors.New("the peer's log completes no round")
	errPassed = errors.New("this node is already past the peer's log")
)

// readLogs reads the logs of peers, one after the other, if this node is lost or has installed a checkpoint. The peers need not
// be trusted: the driver treats the events as if they came by gossip.
func (n *Node) readLogs(ctx context.Context) {
	for _, peer := range n.peersToAsk() {
		if !n.needsLog() || ctx.Err() != nil {
			return
		}
		if err := n.readLogUntilCurrent(ctx, peer); err != nil {
			n.cfg.Logger.Debug("log of a peer cannot be read", n.memberField(peer), zap.Error(err))
		}
	}
}

// needsLog reports whether this node lacks events that peers may no longer have in memory: it is lost, or it has installed a
// checkpoint. After an installation it may look active until a peer's message shows how far behind it is.
func (n *Node) needsLog() bool { return !n.lacksState() && (n.lost() || n.installed.Load()) }

// readLogUntilCurrent reads a peer's log repeatedly, until this node is active or no longer far behind. Under load the peer writes so much
// during one long read that gossip alone could not close the gap.
func (n *Node) readLogUntilCurrent(ctx context.Context, peer int) error {
	for {
		before := n.driverStatus.Load().Pending
		err := within(ctx, fetchLimit, func(ctx context.Context) error { return n.readLog(ctx, peer) })
		if err != nil && !errors.Is(err, errPassed) {
			return err
		}
		if err == nil {
			rest(ctx, fetchPause) // lets the driver process the last events
		}
		after := n.driverStatus.Load().Pending
		if after == before && !n.active() {
			return errIdle
		}
		n.installed.Store(false)
		if after < before+farBehind || n.active() {
			return nil
		}
	}
}

// readLog reads the log of a peer to its end, or until this node takes part again.
func (n *Node) readLog(ctx context.Context, peer int) error {
	before := n.driverStatus.Load()
	answer, err := n.requestLong(ctx, peer, &logRequest{birth: before.Ancient})
	if err != nil {
		return err
	}
	defer answer.close()
	in := bufio.NewReaderSize(answer, 64<<10)
	target, err := binary.ReadUvarint(in)
	if err != nil {
		return err
	}
	n.cfg.Logger.Info("reading the log of a peer", n.memberField(peer), zap.Uint64("round", before.Pending),
		zap.Uint64("to_round", target))
	f := &logReader{
		node: n, peer: peer, birth: before.Ancient, target: target, begin: before.Pending, pending: before.Pending,
	}
	f.progress.Total = max(target, before.Pending+1) - before.Pending
	n.progress.Store(&f.progress)
	n.readingLog.Store(true)
	defer n.unmute()
	err = f.read(ctx, in)
	n.cfg.Logger.Info("read the log of a peer", n.memberField(peer), zap.Uint64("round", f.pending), zap.Error(err))
	return err
}

// logReader reads the log of a peer.
type logReader struct {
	node        *Node
	peer        int
	birth       uint64 // the lowest birth round that was asked for
	target      uint64 // the round that the peer claims to be deciding
	begin       uint64 // the round that this node was deciding at the start
	pending     uint64 // the round that this node is deciding now
	idle        int    // bytes read since pending last changed
	activeSince int64  // since when this node has been active, in ns; 0: it is not
	progress    checkpoint.Progress
}

func (f *logReader) read(ctx context.Context, in *bufio.Reader) error {
	for more := true; more && ctx.Err() == nil; {
		var events []*event.Event
		var err error
		if events, more, err = readPiece(in, f.node.domain); err != nil {
			return err
		}
		if err := f.deliver(ctx, events); err != nil {
			return err
		}
		if f.caughtUp() {
			return nil
		}
	}
	return ctx.Err()
}

// caughtUp reports whether this node takes part again. Being active is not enough: a node that is far behind looks active until a
// peer's message arrives, which can take long under load. The proof is that its transactions are ordered.
func (f *logReader) caughtUp() bool {
	n := f.node
	if !n.active() {
		f.activeSince = 0
		return false
	}
	now := n.cfg.Now()
	if f.activeSince == 0 {
		f.activeSince = now
	}
	switch {
	case f.pending >= f.target:
		return true
	case n.cfg.Prove && n.driverStatus.Load().State == driver.Active:
		return n.proof.holds()
	}
	return now >= f.activeSince+activePatience
}

// deliver gives events to the driver, and waits until it accepts them.
func (f *logReader) deliver(ctx context.Context, events []*event.Event) error {
	for _, e := range events {
		if e.BirthRound < f.birth {
			return errOld
		}
		f.idle += len(e.Payload) + idleEach
	}
	m := &event.Message{Events: events}
	if !f.node.verify(f.peer, m) {
		return errForged
	}
	f.node.deliver(f.peer, mail{message: m}, ctx.Done())
	p := f.node.driverStatus.Load()
	if p.Pending > f.pending {
		f.pending, f.idle = p.Pending, 0
		f.progress.Done.Store(p.Pending - f.begin)
	}
	switch {
	case f.idle > idleLog:
		return errIdle
	case len(events) > 0 && events[len(events)-1].BirthRound+farBehind < p.Ancient:
		return errPassed
	}
	return nil
}

// readPiece reads the events that have arrived, waiting for at least one, and reports whether more may follow.
func readPiece(in *bufio.Reader, domain event.Domain) (events []*event.Event, more bool, err error) {
	for size := 0; len(events) < pieceEvents && size < pieceBytes && (size == 0 || in.Buffered() > 0); {
		b, err := codec.ReadBlock(in, maxEvent)
		if err != nil || len(b) == 0 {
			return events, false, err
		}
		e, rest, err := event.Decode(b, domain)
		switch {
		case err != nil:
			return nil, false, err
		case len(rest) > 0:
			return nil, false, fmt.Errorf("%w: extra bytes after an event", codec.ErrMalformed)
		}
		events = append(events, e)
		size += len(b)
	}
	return events, true, nil
}
