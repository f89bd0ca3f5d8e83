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
func (a *Assembly) askAll(ctx context.Context, s *event.Stand) {
	ctx, cancel := context.WithTimeout(ctx, standWithin)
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
func (a *Assembly) ask(ctx context.Context, peer int, own *event.Stand) {
	answer, old, err := a.cfg.Node.AskStand(ctx, peer, a.encode(own), maxLinks)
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
		a.cfg.Node.Learn(peer, links)
	case len(links) > 0:
		if err := a.leave(links); err != nil {
			a.cfg.Logger.Warn("cannot follow peer to a later epoch", zap.Int("member", a.cfg.List.Members[peer].Number), zap.Error(err))
		}
	case s != nil:
		a.rules.Hear(s, a.cfg.Now())
		a.heard[peer] = own.Next
		a.bar(s, a.cfg.Now())
	}
}

// encode encodes the node's epoch and its report. Requests and answers have this same form (docs/wire.md).
func (a *Assembly) encode(s *event.Stand) []byte {
	return s.Append(binary.AppendUvarint(nil, a.cfg.Epoch))
}

// decode reads a peer's answer. It returns the peer's report if the peer is in the same epoch, the links to the peer's epoch if that
// is later, and nothing if it is earlier.
func (a *Assembly) decode(peer int, b []byte) (*event.Stand, []epoch.Link, error) {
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
	s, err := a.decodeStand(peer, rest)
	return s, nil, err
}

func cutEpoch(b []byte) (number uint64, rest []byte, err error) {
	number, size := binary.Uvarint(b)
	if size <= 0 {
		return 0, nil, codec.ErrMalformed
	}
	return number, b[size:], nil
}

// decodeStand decodes and verifies a peer's report for the current epoch.
func (a *Assembly) decodeStand(peer int, b []byte) (*event.Stand, error) {
	s, rest, err := event.DecodeStand(b)
	if err != nil {
		return nil, err
	}
	if len(rest) > 0 || s.Creator != peer || !s.Verify(a.cfg.List.Members[peer].Key, a.cfg.Domain) {
		return nil, fmt.Errorf("%w: not a state signed by member %d", codec.ErrMalformed, peer)
	}
	return &s, nil
}

// errNotNoted is the answer to a peer while this node cannot report, as when it cannot write its notes.
var errNotNoted = errors.New("this node cannot report now")

// Answer answers a peer's report. The error may be sent to the peer.
func (a *Assembly) Answer(ctx context.Context, peer int, report []byte) ([]byte, error) {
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
		return nil, errNotNoted
	case at > a.cfg.Epoch:
		a.ahead(peer)
	default:
		s, err := a.decodeStand(peer, rest)
		if err != nil {
			return nil, err
		}
		a.mu.Lock()
		if a.rules.Hear(s, a.cfg.Now()); a.rules.Link(&a.stand) != nil {
			a.Wake()
		}
		a.mu.Unlock()
	}
	s, _, err := a.look(ctx)
	if err != nil {
		return nil, errNotNoted // Run logs the reason
	}
	return a.encode(&s), nil
}

// ahead makes Run ask a peer again that has moved to a later epoch without reconnecting.
func (a *Assembly) ahead(peer int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.rules.Outdate(peer) {
		a.Wake()
	}
}
