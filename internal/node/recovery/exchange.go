package recovery

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/cluster/epoch"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/codec"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// maxTransitions bounds the transitions in an answer, in bytes. A transition is the signed proof of
// how one epoch (hashgraph) ended and the next began.
const maxTransitions = 16 << 20

// askAll exchanges recovery reports, which describe each member's latest state, with all peers.
func (c *Coordinator) askAll(ctx context.Context, s *event.RecoveryReport) {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	pace.Parallel(c.cfg.List.Members, func(peer int, _ membership.Member) {
		if peer != c.cfg.Self {
			c.ask(ctx, peer, s)
		}
	})
}

// ask exchanges recovery reports with one peer. A peer in a later epoch answers with the
// transitions to that epoch.
func (c *Coordinator) ask(ctx context.Context, peer int, own *event.RecoveryReport) {
	answer, old, err := c.cfg.Node.ExchangeReports(ctx, peer, c.encode(own), maxTransitions)
	var s *event.RecoveryReport
	var transitions []epoch.Link
	if err == nil {
		s, transitions, err = c.decode(peer, answer)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case old && c.mayMeetOld():
		c.believesOld.Store(true)
		c.rules.MarkOld(peer)
	case err != nil: // the peer's earlier report expires by itself
	case c.notes.Sealed && len(transitions) > 0 && transitions[0].Change == nil: // see Leave
		c.follow(peer, transitions)
	case epoch.Changes(transitions):
		c.cfg.Node.ReceiveTransitions(peer, transitions)
	case len(transitions) > 0:
		c.follow(peer, transitions)
	case s != nil:
		c.rules.Record(s, c.cfg.Now())
		c.acknowledged[peer] = own.Next
		c.checkNeedsCheckpoint(s, c.cfg.Now())
	}
}

// mayMeetOld reports whether a member's program may lack epochs. Every program that supports a higher
// level has them. A node without data is at the first level until it catches up, so the answer can change.
func (c *Coordinator) mayMeetOld() bool { return c.cfg.Node.Level() == level.First }

// follow tries to leave for the epoch to which a peer's transitions lead. The caller holds mu.
func (c *Coordinator) follow(peer int, transitions []epoch.Link) {
	repeated := c.shown[peer] == transitions[0].Next()
	c.shown[peer] = transitions[0].Next()

	err := c.leave(transitions)
	if err == nil || repeated && errors.Is(err, errLateLink) {
		return
	}
	c.cfg.Logger.Warn("cannot follow peer to a later epoch",
		zap.Int("member", c.cfg.List.Members[peer].Number), zap.Error(err))
}

// encode encodes the node's epoch and its report. Requests and answers have this same
// form (docs/internals/wire.md).
func (c *Coordinator) encode(s *event.RecoveryReport) []byte {
	return s.Append(binary.AppendUvarint(nil, c.cfg.Epoch))
}

// decode reads a peer's answer. It returns the peer's report if the peer is in the same epoch, the
// transitions to the peer's epoch if that is later, and nothing if it is earlier.
func (c *Coordinator) decode(peer int, b []byte) (*event.RecoveryReport, []epoch.Link, error) {
	at, rest, err := cutEpoch(b)
	switch {
	case err != nil:
		return nil, nil, err
	case at > c.cfg.Epoch:
		transitions, err := epoch.DecodeLinks(rest)
		return nil, transitions, err
	case at < c.cfg.Epoch:
		return nil, nil, nil
	}
	s, err := c.decodeReport(peer, rest)
	return s, nil, err
}

func cutEpoch(b []byte) (number uint64, rest []byte, err error) {
	number, size := binary.Uvarint(b)
	if size <= 0 {
		return 0, nil, codec.ErrMalformed
	}
	return number, b[size:], nil
}

// decodeReport decodes and verifies a peer's report for the current epoch.
func (c *Coordinator) decodeReport(peer int, b []byte) (*event.RecoveryReport, error) {
	s, rest, err := event.DecodeRecoveryReport(b)
	if err != nil {
		return nil, err
	}
	if len(rest) > 0 || s.Creator != peer || !s.Verify(c.cfg.List.Members[peer].Key, c.cfg.Domain) {
		return nil, fmt.Errorf("%w: not a state signed by member %d", codec.ErrMalformed, peer)
	}
	return &s, nil
}

// errCannotReport is the answer to a peer while this node cannot report, as when it cannot write
// its epoch.Notes to disk.
var errCannotReport = errors.New("this node cannot report now")

// Answer answers a peer's report. The error may be sent to the peer.
func (c *Coordinator) Answer(ctx context.Context, peer int, report []byte) ([]byte, error) {
	at, rest, err := cutEpoch(report)
	switch {
	case err != nil:
		return nil, err
	case at < c.cfg.Epoch:
		return epoch.AppendLinks(binary.AppendUvarint(nil, c.cfg.Epoch), c.cfg.Notes.Links[at:]), nil
	case c.cfg.Self < 0 || peer >= len(c.cfg.List.Members):
		return nil, errCannotReport
	case at > c.cfg.Epoch:
		c.askAgain(peer)
	default:
		s, err := c.decodeReport(peer, rest)
		if err != nil {
			return nil, err
		}
		c.mu.Lock()
		// Waking Run makes it send reports at once. Without this check, two members that wait for a
		// third one to answer would wake each other in an endless loop.
		nothingNew := c.rules.Link(&c.report) != nil && c.acknowledged[peer] == c.report.Next
		c.rules.Record(s, c.cfg.Now())
		if !nothingNew && c.rules.Link(&c.report) != nil {
			c.Wake()
		}
		c.mu.Unlock()
	}
	s, _, err := c.updateReport(ctx)
	if err != nil {
		return nil, errCannotReport // Run logs the reason
	}
	return c.encode(&s), nil
}

// askAgain makes Run send a new request to a peer that has moved to a later epoch
// without reconnecting.
func (c *Coordinator) askAgain(peer int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.rules.Outdate(peer) {
		c.Wake()
	}
}
