package node

import (
	"errors"
	"fmt"
	"io"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/node/transfer"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/util/codec"
)

// tailKept is how long the log after an offered checkpoint is kept for the peer, counted from the
// last read.
const tailKept = 10 * time.Minute

// tail is the log after a checkpoint that was offered to a peer. The peer needs it because, while
// it fetches a large state, more events are ordered than this node can keep in memory.
type tail struct {
	*store.Tail
	birth uint64 // the snapshot and the log together have all events created in this round or later
	bare  bool   // the log has them without a snapshot
}

// keepLog keeps the log after a checkpoint for the peer that is offered it.
func (s *server) keepLog(peer int, v *store.View) error {
	base, err := driver.DecodeSnapshot(v.Base, s.node.domain)
	if err != nil {
		return err
	}
	t, err := v.Tail()
	switch {
	case errors.Is(err, store.ErrTailDropped):
		return nil // not an error, because the peer may not need the log
	case err != nil:
		return err
	}
	s.tails.Release(s.tails.Put(peer, &tail{Tail: t, birth: base.Thresholds[len(base.Thresholds)-1]}))
	return nil
}

// logOverState is how many times larger than the state a log may be that is sent instead. With a
// checkpoint, the peer may also fetch the history, which is about as large as the log. Either way
// it then fetches at most one and a half times what it has missed.
const logOverState = 2

// errLarger ends the measuring of a state.
var errLarger = errors.New("the state is larger")

// keepOldLog keeps the log from a round on for a peer. It returns nil if that log is gone or cannot
// be read, or if a checkpoint is the shorter way. The caller must release the loan.
func (s *server) keepOldLog(peer int, birth uint64) *transfer.Loan[*tail] {
	v, err := s.node.cfg.Disk.View()
	if err != nil {
		return nil
	}
	defer v.Close()

	t, size, err := v.OldTail(func(record []byte) bool {
		born, err := event.BirthRound(record)
		return err == nil && born < birth
	})
	if err != nil {
		return nil
	}

	err = v.Records(nil, func(key, value []byte) error {
		size -= logOverState * int64(len(key)+len(value))
		if size < 0 {
			return errLarger
		}
		return nil
	})
	if !errors.Is(err, errLarger) {
		t.Close()
		return nil
	}
	return s.tails.Put(peer, &tail{Tail: t, birth: birth, bare: true})
}

// serveLog writes the round that this node is deciding, and then the logged events created in the
// given round or later, parents first. It includes events that are logged while it writes.
func (s *server) serveLog(peer int, birth uint64, answer io.Writer) error {
	p := s.node.driverStatus.Load()
	if p == nil {
		return errNothing // the node is still restoring its data
	}
	t := s.tails.Get(func(t *tail) int64 { // picks the shortest log that has all events asked for
		if t.birth > birth {
			return -1
		}
		return int64(t.birth)
	})
	if t == nil && birth < p.Ancient && !s.node.ended() {
		t = s.keepOldLog(peer, birth)
	}
	if t == nil {
		return errNothing
	}
	defer s.tails.Release(t)
	s.node.cfg.Logger.Info("sending log to peer", s.name(peer), zap.Uint64("birth_round", birth))
	w := codec.NewBlockWriter(answer)
	_ = w.Number(p.Pending) // if this fails, w.End returns the error
	signer := logSigner{node: s.node}
	err := s.eachRecord(t.Item, func(record []byte) error {
		if born, err := event.BirthRound(record); err != nil || born < birth {
			return err
		}
		record, err := signer.sign(record)
		if err != nil {
			return err
		}
		return w.Block(record)
	})
	switch {
	case errors.Is(err, store.ErrTailDropped):
		return errNothing
	case err != nil && w.Err() == nil:
		return s.unreadable(err)
	}
	return w.End()
}

// eachRecord calls f with the encoded events of the checkpoint and of the log after it.
func (s *server) eachRecord(t *tail, f func(record []byte) error) error {
	if t.bare {
		return t.Records(f)
	}

	b, err := t.Base()
	if err != nil {
		return err
	}
	base, err := driver.DecodeSnapshot(b, s.node.domain)
	if err != nil {
		return fmt.Errorf("consensus snapshot: %w", err)
	}

	// The peer has reached the checkpoint, and so has its common events. Only in the first rounds,
	// when no event is ancient yet, does its request not show that.
	known := map[*event.Event]bool{}
	if t.birth > 1 {
		for _, e := range base.Common() {
			known[e] = true
		}
	}
	for _, e := range base.Events {
		if known[e] {
			continue
		}
		if err := f(e.Append(nil)); err != nil {
			return err
		}
	}
	return t.Records(f)
}
