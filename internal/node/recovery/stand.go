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

// askAll tells all peers how this node stands, and hears how they do.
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

// ask does so with one peer. One that is in a later epoch answers with the links to it.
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
	case old && a.cfg.Node.Level() == level.First: // no program speaks a higher one that knows no epochs
		a.rules.Old(peer)
	case err != nil: // what was heard before lapses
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

// encode returns the epoch that the node is in and how it stands there: a report, and the answer to one (docs/wire.md).
func (a *Assembly) encode(s *event.Stand) []byte {
	return s.Append(binary.AppendUvarint(nil, a.cfg.Epoch))
}

// decode reads a peer's report or answer. It returns the links to the peer's epoch if that is later than this node's, and nothing if it is
// earlier.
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

// decodeStand reads how a peer stands in the present epoch.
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

// errNotNoted is what a peer is told while the disk takes no notes.
var errNotNoted = errors.New("this node cannot report now")

// Answer answers a peer's report. The peer may be told the error.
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

// ahead has a peer asked again that has gone on to a later epoch on the same connection.
func (a *Assembly) ahead(peer int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.rules.Outdate(peer) {
		a.Wake()
	}
}
