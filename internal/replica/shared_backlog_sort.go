package replica

import (
	"cmp"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/limit"
)

// What a member gives back to a keyed group joins the end of a holder's queue, where later messages of
// its keys may wait already. A queue is sent by delivery number, so these keys get new numbers.

// sortBacklogs restores the order of the keys with holders that were given deliveries. The list may
// repeat them. It stops once the transaction's counted work exceeds the argument most.
func (m *Machine) sortBacklogs(holders []*storedSubscription, most time.Duration) {
	if m.step.Level < level.ReturnedShares {
		return
	}

	sorted := map[*storedSubscription]bool{}
	for _, h := range holders {
		if sorted[h] {
			continue
		}
		sorted[h] = true

		switch g := m.groups.byName[h.filter]; {
		case !m.groups.keyed(g) && !h.yieldsBacklog():
		case m.Price() > most:
			m.groups.countDiverted(g)
		default:
			m.sortBacklog(g, h.session)
		}
	}
}

// sortBacklog queues a holder's deliveries anew, oldest first, if their key is out of order.
func (m *Machine) sortBacklog(g *group, s *session) {
	m.waiting.expireQueue(s) // what will never be sent needs no place
	list := m.groups.outOfOrder(g, &s.queue)
	m.step.Meter.Count(sortingSteps(len(list)), limit.StepPrice)
	slices.SortStableFunc(list, func(a, b numbered) int { return cmp.Compare(a.body.id, b.body.id) })

	// The new delivery comes first, or the message would be released.
	for _, p := range list {
		m.waiting.enqueue(s, m.waiting.takeNumbers(s, 1), p.pending)
		m.waiting.complete(&s.queue, p.number)
	}
	s.queue.compact()
}

// outOfOrder returns a holder's deliveries of the keys that are out of order. That includes those that
// may have been sent: they go back to the group, as if another member had taken them, and may repeat.
func (all *groups) outOfOrder(g *group, q *queue) (list []numbered) {
	latest, mixed := map[string]uint64{}, map[string]bool{}
	for number, p := range q.from(0) {
		all.step.Meter.Count(1, limit.StepPrice)
		all.step.Meter.Count(len(p.group()), limit.BytePrice)
		if !g.inBacklog(p) {
			continue
		}

		key := keyText(g, p.body.message)
		all.step.Meter.Count(1, limit.DeliveryPrice)
		all.step.Meter.Count(len(key), limit.BytePrice)
		if p.body.id < latest[key] {
			mixed[key] = true
		}
		latest[key] = p.body.id
		list = append(list, numbered{number, *p})
	}
	return slices.DeleteFunc(list, func(p numbered) bool { return !mixed[keyText(g, p.body.message)] })
}
