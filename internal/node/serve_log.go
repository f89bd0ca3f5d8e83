package node

import (
	"errors"
	"fmt"
	"io"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/util/codec"
)

// tailKept is how long the log after an offered checkpoint is kept for the peer, counted from the last read.
const tailKept = 10 * time.Minute

// tail is the log after a checkpoint that a peer was offered. It is needed because, while the peer fetches a large state, more
// events are ordered than fit in memory.
type tail struct {
	*store.Tail
	birth uint64 // the snapshot and the log together have all events born in this round or later
}

// keepLog keeps the log after a checkpoint for the peer that is offered it.
func (n *Node) keepLog(peer int, v *store.View) error {
	base, err := driver.DecodeSnapshot(v.Base, n.domain)
	if err != nil {
		return err
	}
	t, err := v.Tail()
	switch {
	case errors.Is(err, store.ErrLetGo):
		return nil // the peer may not need it
	case err != nil:
		return err
	}
	n.tails.release(n.tails.put(peer, &tail{Tail: t, birth: base.Thresholds[len(base.Thresholds)-1]}))
	return nil
}

// serveLog writes the round that this node is deciding, and then the logged events born in round birth or later, parents first. It
// includes events that are logged while it writes.
func (n *Node) serveLog(peer int, birth uint64, answer io.Writer) error {
	p := n.driverStatus.Load()
	if p == nil {
		return errNothing // the node is still restoring its data
	}
	t := n.tails.get(func(t *tail) int64 { // picks the shortest log that has all events asked for
		if t.birth > birth {
			return -1
		}
		return int64(t.birth)
	})
	if t == nil {
		return errNothing
	}
	defer n.tails.release(t)
	n.cfg.Logger.Info("sending log to peer", n.memberField(peer), zap.Uint64("birth_round", birth))
	w := codec.NewWriter(answer)
	_ = w.Number(p.Pending) // End returns the error
	err := n.eachRecord(t.item, func(record []byte) error {
		if born, err := event.BirthRound(record); err != nil || born < birth {
			return err
		}
		return w.Block(record)
	})
	switch {
	case errors.Is(err, store.ErrLetGo):
		return errNothing
	case err != nil && w.Err() == nil:
		return n.unreadable(err)
	}
	return w.End()
}

// eachRecord calls f with the encoded events of the checkpoint and of the log after it.
func (n *Node) eachRecord(t *tail, f func(record []byte) error) error {
	b, err := t.Base()
	if err != nil {
		return err
	}
	base, err := driver.DecodeSnapshot(b, n.domain)
	if err != nil {
		return fmt.Errorf("consensus snapshot: %w", err)
	}
	for _, e := range base.Events {
		if err := f(e.Append(nil)); err != nil {
			return err
		}
	}
	return t.Records(f)
}
