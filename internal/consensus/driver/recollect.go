package driver

import "github.com/foxmq/foxmq/internal/consensus/event"

// Recollect restores ancient events that the driver keeps for peers that lag. The events are older than those in the
// snapshot and the log, and must be passed oldest first, in pieces of any size, after Replay and before any other
// method. The driver keeps as many of the latest ones as Limits.KeptEvents and KeptBytes allow, and sends them to peers
// on request. They produce no output in Ready.
func (d *Driver) Recollect(events []*event.Event) {
	for _, e := range events {
		if e.Creator < len(d.peers) && e.BirthRound < d.window.ancient && d.window.byID[e.ID()] == nil {
			d.window.recollect(e)
		}
	}
}

// recollect adds an ancient event that is older than all events added by add, and newer than all added by recollect before.
func (w *window) recollect(e *event.Event) {
	v := &vertex{event: e, index: w.earlier, settled: true, ancient: true}
	w.earlier++
	for i := range e.Parents {
		p := w.byID[e.Parents[i].ID]
		if p == nil {
			continue
		}
		v.parents = append(v.parents, p)
		if i == 0 && e.Seq > 1 && p.matches(&e.Parents[i]) {
			v.selfParent = p
		}
	}
	w.byID[e.ID()] = v
	w.bytes += len(e.Payload)
	if tips := w.tips[e.Creator]; len(tips) == 0 || tips[len(tips)-1].event.Seq < e.Seq {
		w.addTip(v)
	}
	w.older.push(v)
	w.trim()
}

// Forget drops the ancient events that were born in the round or earlier, and all recollected ones, so that no peer gets them any more.
// Each creator's last event stays. Forget produces no output in Ready.
func (d *Driver) Forget(round uint64) {
	w := d.window
	for len(w.older.list) > 0 {
		w.retire(w.older.pop())
	}
	for len(w.old.list) > 0 && w.old.list[0].event.BirthRound <= round {
		w.retire(w.old.pop())
	}
}
