package recovery

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/cluster/epoch"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/codec"
)

// maxLinks bounds the links in an answer, in bytes.
const maxLinks = 16 << 20

// askAll exchanges recovery reports with all peers.
func (a *Coordinator) askAll(ctx context.Context, s *event.Stand) {
	ctx, cancel := context.WithTimeout(ctx, answerWithin)
	defer cancel()
	var all sync.WaitGroup
	for peer := range a.cfg.List.Members {
		if peer != a.cfg.Self {
			all.Go(func() { a.ask(ctx, peer, s) })
		}
	}
	all.Wait()
}

// ask exchanges recovery reports with one peer. A peer in a later epoch answers with the links to that epoch.
func (a *Coordinator) ask(ctx context.Context, peer int, own *event.Stand) {
	answer, old, err := a.cfg.Node.ExchangeReports(ctx, peer, a.encode(own), maxLinks)
	var s *event.Stand
	var links []epoch.Link
	if err == nil {
		s, links, err = a.decode(peer, answer)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	switch {
	case old && a.cfg.Node.Level() == level.First: // every program that supports a higher level also supports epochs
		a.rules.Old(peer)
	case err != nil: // the peer's earlier report expires by itself
	case epoch.Changes(links):
		a.cfg.Node.ReceiveLinks(peer, links)
	case len(links) > 0:
		if err := a.leave(links); err != nil {
			a.cfg.Logger.Warn("cannot follow peer to a later epoch", zap.Int("member", a.cfg.List.Members[peer].Number), zap.Error(err))
		}
	case s != nil:
		a.rules.Hear(s, a.cfg.Now())
		a.acknowledged[peer] = own.Next
		a.checkNeedsCheckpoint(s, a.cfg.Now())
	}
}

// encode encodes the node's epoch and its report. Requests and answers have this same form (docs/wire.md).
func (a *Coordinator) encode(s *event.Stand) []byte {
	return s.Append(binary.AppendUvarint(nil, a.cfg.Epoch))
}

// decode reads a peer's answer. It returns the peer's report if the peer is in the same epoch, the links to the peer's epoch if that
// is later, and nothing if it is earlier.
func (a *Coordinator) decode(peer int, b []byte) (*event.Stand, []epoch.Link, error) {
	at, rest, err := cutEpoch(b)
	switch {
	case err != nil:
		return nil, nil, err
	case at > a.cfg.Epoch:
		links, err := epoch.DecodeLinks(rest)
		return nil, links, err
	case at < a.cfg.Epoch:
		return nil, nil, nil
	}
	s, err := a.decodeReport(peer, rest)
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
func (a *Coordinator) decodeReport(peer int, b []byte) (*event.Stand, error) {
	s, rest, err := event.DecodeStand(b)
	if err != nil {
		return nil, err
	}
	if len(rest) > 0 || s.Creator != peer || !s.Verify(a.cfg.List.Members[peer].Key, a.cfg.Domain) {
		return nil, fmt.Errorf("%w: not a state signed by member %d", codec.ErrMalformed, peer)
	}
	return &s, nil
}

// errCannotReport is the answer to a peer while this node cannot report, as when it cannot write its notes.
var errCannotReport = errors.New("this node cannot report now")

// Answer answers a peer's report. The error may be sent to the peer.
func (a *Coordinator) Answer(ctx context.Context, peer int, report []byte) ([]byte, error) {
	at, rest, err := cutEpoch(report)
	switch {
	case err != nil:
		return nil, err
	case at < a.cfg.Epoch:
		b := binary.AppendUvarint(nil, a.cfg.Epoch)
		for _, l := range a.cfg.Notes.Links[at:] {
			b = l.Append(b)
		}
		return b, nil
	case a.cfg.Self < 0 || peer >= len(a.cfg.List.Members):
		return nil, errCannotReport
	case at > a.cfg.Epoch:
		a.askAgain(peer)
	default:
		s, err := a.decodeReport(peer, rest)
		if err != nil {
			return nil, err
		}
		a.mu.Lock()
		if a.rules.Hear(s, a.cfg.Now()); a.rules.Link(&a.report) != nil {
			a.Wake()
		}
		a.mu.Unlock()
	}
	s, _, err := a.updateReport(ctx)
	if err != nil {
		return nil, errCannotReport // Run logs the reason
	}
	return a.encode(&s), nil
}

// askAgain makes Run ask a peer again that has moved to a later epoch without reconnecting.
func (a *Coordinator) askAgain(peer int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.rules.Outdate(peer) {
		a.Wake()
	}
}
