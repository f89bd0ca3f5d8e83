package bridge

import (
	"errors"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/history"
)

// A restore of the cluster abandons the end of the stream, and uses its indexes again. So does a
// power loss of all machines. The store then shows a position from that end until its next commit,
// and again if it returns from a snapshot of that time. Such a position cannot be compared by index.

// fork is the part of confirmed that says where the store's records have last left this stream.
type fork struct {
	Forked    connector.RecordID `json:"forked,omitzero"`    // Position when the store showed that end
	Abandoned connector.RecordID `json:"abandoned,omitzero"` // the highest position that it showed from there
	Doubtful  connector.RecordID `json:"doubtful,omitzero"`  // positions up to this may be from an earlier end
	Restored  int64              `json:"restored,omitzero"`  // the cluster's last restore at the last sighting
}

// sighting is a position of the store that is not in this stream.
type sighting struct {
	position connector.RecordID
	restored int64 // the cluster's last restore
	settled  bool  // no end can have been abandoned since confirmed.Position was committed
}

// trace returns the position to compare with confirmed in place of an abandoned one. It also reports
// whether the store may lack records that this comparison does not show.
func (c *confirmed) trace(s sighting) (position connector.RecordID, doubt bool) {
	sameRestore := s.restored == c.Restored
	c.Restored = s.restored
	if s.position == c.Abandoned {
		if !sameRestore {
			c.forgetTargets()
		}
		return c.Forked, false
	}

	passed := before(s.position, c.Position)
	wentBack := passed || s.settled && s.position != c.Position
	sentSince := before(c.Forked, c.Position)
	sameEnd := sameRestore && !before(s.position, c.Forked)
	if sameEnd && !before(c.Abandoned, s.position) && (wentBack || !sentSince) {
		return c.Forked, sentSince && !before(c.Doubtful, s.position)
	}

	// It may be from an earlier end, which a restore can have erased from this note. But it may also
	// be from a new power loss, and a rewind would then repeat records.
	reached := !before(later(c.Abandoned, c.Doubtful), s.position)
	mayLack := sentSince || c.Last != c.Position
	doubt = wentBack || mayLack && sameRestore && (reached || s.restored != 0)

	// After a restore of a newer backup than the last one, a lower position lacks nothing.
	if passed && (reached && sameRestore || s.settled) {
		c.Forked = s.position
	} else {
		c.Forked = c.Position
		c.forgetTargets()
	}

	if sentSince || !sameEnd {
		c.Doubtful = later(c.Doubtful, c.Abandoned)
	}
	if doubt {
		c.Doubtful = later(c.Doubtful, s.position)
	}
	c.Abandoned = s.position
	return later(c.Forked, s.position), doubt
}

// forgetTargets drops what single targets have confirmed beyond Position. Their positions in the
// store are abandoned too, so it would seem to be missing.
func (c *confirmed) forgetTargets() {
	if c.Last != c.Position {
		c.Last = c.Position
		c.Target = nil
	}
}

func later(a, b connector.RecordID) connector.RecordID {
	if before(a, b) {
		return b
	}
	return a
}

var errAbandoned = errors.New(
	"the remote system is back at a state from before this cluster was restored, and may lack the messages since then")

// lastInStream returns up to where the store has this stream's records, given its position. If that
// cannot be told, it reports a possible loss.
func (o *owner) lastInStream(position connector.RecordID) connector.RecordID {
	s, abandoned := o.sight(position)
	if !abandoned {
		return position
	}

	var doubt bool
	o.confirmations.update(func(c *confirmed) { position, doubt = c.trace(s) })
	if doubt && o.showLoss("the restored stream", errAbandoned) {
		o.log.Warn("remote system went back in time; messages may be lost", zap.Error(errAbandoned))
	}
	return position
}

// sight reports whether a position of the store is missing from this stream.
func (o *owner) sight(position connector.RecordID) (s sighting, abandoned bool) {
	s = sighting{position: position, restored: o.bridges.restored.Load()}
	known := o.confirmations.get()

	e, err := o.cfg.History.Entry(position.Index)
	if position == (connector.RecordID{}) || err == nil && e.Event == position.Event {
		return s, false
	}

	// Earlier owners have sent only what came before this term, which the history may not have yet.
	beyond := errors.Is(err, history.ErrNotYet) && position.Index > o.term
	if err != nil && !beyond {
		// The history normally keeps all that is not confirmed yet.
		return s, position == known.Abandoned || before(known.Position, position)
	}

	// Whatever abandons an end also restarts this node.
	start := o.bridges.beforeStart.Load()
	s.settled = start > 0 && known.Position.Index > start
	return s, true
}
