package node

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/codec"
)

// Requests about machine levels; docs/wire.md describes them. The first release refuses them, so a peer that does supports only
// the first level.

// maxLevelAnswer bounds the answer to a request about levels, in bytes. Even a promise that leaves out hundreds of members is shorter.
const maxLevelAnswer = 4 << 10

// longestDelay bounds how long a peer can postpone its promise with one answer.
const longestDelay = 365 * 24 * time.Hour

// levelAnswer is a peer's answer about its machine levels and its clock.
type levelAnswer struct {
	level.Speaker
	level uint64         // the level of the peer's state machine
	clock *time.Duration // how far its system clock is ahead of this node's; nil: unknown
}

// appendAnswer appends this node's answer to an requestLevel request.
func (v *levels) appendAnswer(dst []byte) []byte {
	now := v.node.cfg.Now()
	v.mu.Lock()
	self := v.tracker.Self(now)
	v.mu.Unlock()
	for _, x := range []uint64{
		v.node.Level(), self.Speaks, self.Next, uint64(self.In), uint64(v.node.cfg.Clock.Wall()), uint64(len(self.Without)),
	} {
		dst = binary.AppendUvarint(dst, x)
	}
	for _, member := range self.Without {
		dst = binary.AppendUvarint(dst, uint64(member))
	}
	return dst
}

// decodeLevelAnswer decodes the answer to an requestLevel request, with the peer's clock. It ignores extra bytes, which later programs may
// append.
func decodeLevelAnswer(b []byte, members int) (s levelAnswer, clock int64, err error) {
	in := bytes.NewReader(b)
	next := func() uint64 {
		x, readErr := binary.ReadUvarint(in)
		if readErr != nil {
			err = codec.ErrMalformed
		}
		return x
	}
	s.level, s.Speaks, s.Next = next(), next(), next()
	s.In, clock = time.Duration(min(next(), uint64(longestDelay))), int64(next())
	for count := next(); count > 0 && err == nil; count-- {
		member := next()
		if member >= uint64(members) || len(s.Without) == members {
			return levelAnswer{}, 0, codec.ErrMalformed
		}
		s.Without = append(s.Without, int(member))
	}
	return s, clock, err
}

// refusal is the error of a request that the peer refused, with the peer's text.
type refusal interface {
	error
	Refusal() string
}

// unsupported reports whether the error means that the peer's program does not support the request.
func unsupported(err error) bool {
	refused, ok := errors.AsType[refusal](err)
	return ok && refused.Refusal() == codec.ErrMalformed.Error()
}

// requestLevel asks a peer which levels it supports.
func (n *Node) requestLevel(ctx context.Context, peer int) (levelAnswer, error) {
	asked := n.cfg.Clock.Wall()
	b, err := n.requestShort(ctx, peer, []byte{askLevel}, maxLevelAnswer)
	if unsupported(err) {
		return levelAnswer{Speaker: level.Speaker{Speaks: level.First}, level: level.First}, nil
	}
	if err != nil {
		return levelAnswer{}, err
	}
	s, clock, err := decodeLevelAnswer(b, len(n.peers))
	ahead := time.Duration(clock - asked - (n.cfg.Clock.Wall()-asked)/2)
	s.clock = &ahead
	return s, err
}

// requestPromise asks a peer for its level promise. The peer answers once it has reached the consensus time now.
func (n *Node) requestPromise(ctx context.Context, peer int, next uint64, now int64) (*event.Word, error) {
	request := binary.AppendUvarint(binary.AppendUvarint([]byte{askPromise}, next), uint64(now))
	b, err := n.requestShort(ctx, peer, request, maxLevelAnswer)
	if err != nil {
		return nil, err
	}
	w, _, err := event.DecodeWord(b)
	if err == nil && (w.Creator != peer || w.Level != next || !n.verifyPromise(&w)) {
		err = fmt.Errorf("%w: no word of member %d", codec.ErrMalformed, peer)
	}
	return &w, err
}

// requestShort sends a peer a request and returns the answer, of at most limit bytes.
func (n *Node) requestShort(ctx context.Context, peer int, request []byte, limit int64) ([]byte, error) {
	answer, err := n.transport.Request(ctx, peer, request)
	if err != nil {
		return nil, err
	}
	defer answer.Close()
	return io.ReadAll(io.LimitReader(answer, limit))
}

// servePromise answers a peer that asks for this node's level promise.
func (n *Node) servePromise(ctx context.Context, request []byte, answer io.Writer) error {
	in := bytes.NewReader(request[1:])
	next, err1 := binary.ReadUvarint(in)
	now, err2 := binary.ReadUvarint(in)
	if err1 != nil || err2 != nil {
		return codec.ErrMalformed
	}
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	w, err := n.levels.signPromise(ctx, next, int64(now))
	if err != nil {
		return err
	}
	_, err = answer.Write(w.Append(nil))
	return err
}
