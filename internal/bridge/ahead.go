package bridge

import (
	"maps"

	"github.com/foxmq/foxmq/internal/bridge/connector"
)

// ahead has, for targets that have passed one that waits, the last record that the other side has committed.
type ahead map[string]connector.Place

// aheadOf returns the places of a connection that lie in this stream.
func (o *owner) aheadOf(conn connector.Conn) (places ahead) {
	if passer, ok := conn.(connector.Passer); ok {
		places = passer.Ahead()
	}
	maps.DeleteFunc(places, func(_ string, p connector.Place) bool {
		e, err := o.cfg.History.Entry(p.Index)
		return err != nil || e.Event != p.Event
	})
	return places
}

// has reports whether the other side has the record already.
func (a ahead) has(r *connector.Record) bool {
	last, ok := a[r.Target]
	return ok && !before(last, r.Place)
}

// through returns the latest place of a batch, or zero if an earlier record waits outside the batch.
func (w *window) through(batch []connector.Record) (last connector.Place) {
	for i := range batch {
		if before(last, batch[i].Place) {
			last = batch[i].Place
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, l := range w.lanes {
		if len(l.records) > 0 && before(l.records[0].Place, last) {
			return connector.Place{}
		}
	}
	return last
}

// holdsUp reports whether a record that later ones have passed is about to stop them too, since the place cannot move beyond it.
func (o *owner) holdsUp(r *connector.Record) bool {
	if last := o.evidence.last; !o.plan.Traits.Commits || last == nil || !before(r.Place, last.Place) {
		return false
	}
	_, full := o.window.unread()
	return full || o.bridges.backlog(o.state()) > o.plan.Limit.Bytes()/2
}
