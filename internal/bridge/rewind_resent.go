package bridge

import (
	"context"
	"errors"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/bridge/connector"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/replica/leaf"
)

// A dead letter that was resent is in the history twice: as the original, and as a later copy that
// names it. A rewind sends only the copy, so it looks for copies before it sends anything.

// maxResent bounds the originals that a rewind remembers.
const maxResent = 100 * maxDeadLetters

// resentOriginals has the IDs that the copies in a range of the history name.
type resentOriginals struct {
	first, next uint64 // the range begins at first, and ends before next
	ids         map[connector.RecordID]bool
}

// resentFrom returns the originals for a rewind that begins at an index. It keeps those of the
// present rewind, which may be nil, so that each new connection need not search again.
func (rw *rewind) resentFrom(index uint64) resentOriginals {
	if rw != nil && rw.resent.first <= index {
		return rw.resent
	}
	return resentOriginals{first: index, next: index, ids: map[connector.RecordID]bool{}}
}

// findResent extends the range to the end of the history. Whatever is resent later is among the
// rewind's dead letters, since those were listed before.
func (o *owner) findResent(ctx context.Context, found *resentOriginals) error {
	collect := func(_ uint64, e *leaf.Entry) {
		for i := range e.Items {
			l, ours := o.resentLetter(&e.Items[i])
			if ours && l.Original.Index >= found.first && len(found.ids) < maxResent {
				found.ids[l.Original] = true
			}
		}
	}

	c := cursor{store: o.cfg.History}
	for last := o.cfg.History.Last(); found.next <= last; {
		next, err := c.scan(ctx, found.next, collect)
		if gap, ok := errors.AsType[*history.GapError](err); ok {
			next = max(gap.Next, next+1) // the rewind reports it
		} else if ctx.Err() != nil {
			return ctx.Err()
		} else if err != nil {
			// The rewind gets past what cannot be read, so this must not stop it.
			o.log.Warn("cannot look for resent messages; the remote system may get some twice", zap.Error(err))
			return nil
		}
		found.next = next
	}

	if len(found.ids) == maxResent {
		o.log.Warn("too many refused messages were resent; the remote system may get some twice")
	}
	return nil
}
