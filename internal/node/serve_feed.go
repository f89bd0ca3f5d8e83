package node

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"encoding/binary"
	"errors"
	"io"
	"math"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/node/transfer"
	"github.com/foxmq/foxmq/internal/util/codec"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// errGone answers a peer that is too far behind for the feed (the recent events in memory), and
// needs a log or a checkpoint first.
var errGone = errors.New("these events are no longer in memory")

// serveFeed answers a transfer.FeedRequest. It writes the round that this node is deciding, and
// then events until the graph ends.
func (s *server) serveFeed(ctx context.Context, request []byte, answer io.Writer) error {
	var r transfer.FeedRequest
	if _, err := binary.Decode(request[1:], binary.BigEndian, &r); err != nil {
		return codec.ErrMalformed
	}
	w, err := s.openFeed(&r, answer)
	if err != nil {
		return err
	}
	return w.writeUntil(ctx, math.MaxUint64, func(e *event.Event) bool { return e.BirthRound >= r.Birth })
}

// serveFollow answers a transfer.FollowRequest.
func (s *server) serveFollow(ctx context.Context, request []byte, answer io.Writer) error {
	r, err := transfer.DecodeFollowRequest(request)
	if err != nil {
		return err
	}
	w, err := s.openFeed(&r.FeedRequest, answer)
	if err != nil {
		return err
	}

	if err := w.writeUntil(ctx, w.feed.End(), r.Filter()); err != nil {
		return err
	}
	return w.writeUntil(ctx, math.MaxUint64, func(*event.Event) bool { return true })
}

// openFeed finds the feed of the requested epoch, and begins the answer.
func (s *server) openFeed(r *transfer.FeedRequest, answer io.Writer) (*feedWriter, error) {
	n := s.node
	f, pending := n.previousFeed.Load(), uint64(0)
	if p := n.driverStatus.Load(); r.Epoch == n.epoch && p != nil && !n.lacksState() {
		f, pending = n.feed, p.Pending
	} else if r.Epoch+1 != n.epoch || f == nil {
		return nil, errNothing
	}

	offset, ok := f.Start(r.Pending)
	if !ok {
		return nil, errGone
	}
	w := &feedWriter{key: n.cfg.Key, feed: f, offset: offset, to: codec.NewBlockWriter(answer)}
	return w, w.to.Number(pending)
}

// feedWriter writes a feed to one reader.
type feedWriter struct {
	key    *ecdsa.PrivateKey // signs the events that a lone member has left unsigned
	feed   *transfer.Feed
	offset uint64
	to     *codec.BlockWriter
	head   []byte // a buffer
}

// write does not copy the payload, since hundreds of slow readers may each hold up a large one.
func (w *feedWriter) write(e *event.Event) {
	w.head = signed(e, w.key).AppendHead(w.head[:0])
	_ = w.to.Joined(w.head, e.Payload) // if this fails, Err returns the error
}

// writeUntil writes the wanted events before an offset, and an empty block. It stops early if the
// feed ends, or has dropped the next event.
func (w *feedWriter) writeUntil(ctx context.Context, end uint64, wanted func(*event.Event) bool) error {
	for w.offset < end {
		if err := cmp.Or(w.to.Err(), ctx.Err()); err != nil {
			return err
		}

		switch e, grown := w.feed.At(w.offset); {
		case e != nil:
			w.offset++
			if wanted(e) {
				w.write(e)
			}
		case grown == nil:
			return w.to.End()
		case w.to.Flush() == nil:
			pace.Await(ctx, grown)
		}
	}
	return w.to.End()
}
