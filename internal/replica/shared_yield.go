package replica

import (
	"slices"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/util/container"
)

// A library's session outlives a failover, but no later process may know its client ID. What waits in
// it would reach the program's successor only when the session expires, long after newer messages. So
// from level.Yields on, a session can yield its messages. A group that takes turns then has a backlog
// too (shared_backlog.go), as if all its messages had one key. Only such sessions are its holders.
//
// These groups have no limit on members, so no message can pay for a search among them. Instead a
// group remembers one holder, and looks for another only when that one has nothing left.

// yieldsBacklog reports whether the member is a holder of a group that takes turns, once it is
// disconnected and has messages.
func (h *storedSubscription) yieldsBacklog() bool { return h.session.yields }

// takesBacklog reports whether a connected member may get yielded messages. At QoS 0, a client that
// only takes a look would get all of them, and return none.
func (h *storedSubscription) takesBacklog() bool { return h.qos > 0 }

func (m *Machine) hasTaker(g *group) bool {
	return slices.ContainsFunc(g.online, func(h *storedSubscription) bool {
		m.step.Meter.Count(1, limit.StepPrice)
		return h.takesBacklog()
	})
}

// noteHolder is called for a member that may have become a holder.
func (all *groups) noteHolder(g *group, h *storedSubscription) {
	if g.spread != topic.InTurns || !h.yieldsBacklog() || !h.holds() {
		return
	}

	if g.holder != h.joined {
		g.holder = h.joined
		all.step.Changes.Touch(g)
	}
	all.stir(g)
}

// findHolder returns the holder in whose session new messages wait, or nil if there is no backlog.
func (all *groups) findHolder(g *group) *storedSubscription {
	if index, found := searchJoined(g.members, g.holder); found && all.stillYields(g.members[index]) {
		return g.members[index]
	}

	holders := all.listHolders(g)
	if len(holders) == 0 {
		return nil
	}
	all.noteHolder(g, holders[0])
	return holders[0]
}

func (all *groups) stillYields(h *storedSubscription) bool {
	return h.yieldsBacklog() && all.stillHolds(h)
}

// listHolders returns the group's holders. If there are none, the group forgets that it had a backlog.
func (all *groups) listHolders(g *group) (holders []*storedSubscription) {
	if g.holder == 0 {
		return nil
	}

	all.countHolders(g)
	for _, h := range g.members {
		if all.stillYields(h) {
			holders = append(holders, h)
		}
	}

	if len(holders) == 0 {
		g.holder = 0
		all.step.Changes.Touch(g)
	}
	return holders
}

// behindHolder is behindBacklog for a group that takes turns. If the holder has no room, or no connected
// member would take the backlog, the message takes its turn as usual.
func (m *Machine) behindHolder(g *group, b *body, res *effect.Result) *storedSubscription {
	// What a session passes on is no new message. If it has to wait, it joins the rest of the backlog.
	isPassedOn := m.groups.moving.from != nil
	if g.holder == 0 || isPassedOn && len(g.online) > 0 {
		return nil
	}

	h := m.groups.findHolder(g)
	if h == nil || !h.keepsMovable(b) {
		return nil
	}

	if len(g.online) > 0 {
		if !m.hasTaker(g) {
			return nil
		}
		m.makeRoom(g, h.session, b, ownBytes(g.name, limit.OneIf(h.id != 0)), res)
	}
	if m.ability(g, h, b) != waiting {
		return nil
	}
	return h
}

// oldestHeld is a holder's oldest delivery of the backlog.
type oldestHeld struct {
	heapIndex
	numbered
	holder *session
}

// Before implements container.Item. A group gets each message once, so the order is total.
func (o *oldestHeld) Before(other *oldestHeld) bool { return o.body.id < other.body.id }

// shareBacklog executes a TakeBacklog of a group that takes turns. It divides one batch of the oldest
// deliveries among all connected members, or the quickest node would take everything.
func (m *Machine) shareBacklog(g *group, res *effect.Result) {
	var oldest container.Heap[*oldestHeld]
	for _, h := range m.groups.listHolders(g) {
		m.pushOldest(&oldest, g, h.session, 0)
	}

	takesMore := func(to *storedSubscription, b *body) bool {
		return m.takesMore(to.session.queue.ordinary(), b.message.Size())
	}
	most := m.Price() + longestTake
	for moved := 0; len(oldest) > 0 && moved < command.MaxTaken && m.Price() <= most; moved++ {
		first := oldest.Remove(0)
		if !m.moveInTurn(g, first.holder, first.numbered, takesMore, res) {
			return
		}

		first.holder.queue.compact()
		m.pushOldest(&oldest, g, first.holder, first.number+1)
	}
}

// pushOldest adds a holder's first delivery of the backlog from a number on, if it has one.
func (m *Machine) pushOldest(oldest *container.Heap[*oldestHeld], g *group, holder *session, from uint64) {
	m.step.Meter.Count(1, limit.DeliveryPrice)
	for number, p := range holder.queue.from(from) {
		m.step.Meter.Count(1, limit.StepPrice)
		m.step.Meter.Count(len(p.group()), limit.BytePrice)
		if g.inBacklog(p) {
			oldest.Push(&oldestHeld{numbered: numbered{number, *p}, holder: holder})
			return
		}
	}
}

// moveInTurn moves a holder's delivery to the next connected member that wants it and can take it, and
// reports whether there is one. The caller must then compact the holder's queue.
func (m *Machine) moveInTurn(
	g *group, from *session, p numbered, wants func(*storedSubscription, *body) bool, res *effect.Result,
) bool {
	m.step.Meter.Count(p.body.message.Size(), limit.BytePrice)

	start, _ := searchJoined(g.online, g.members[g.next].joined)
	for i := range g.online {
		m.step.Meter.Count(1, limit.StepPrice)
		to := g.online[(start+i)%len(g.online)]
		if to.takesBacklog() && wants(to, p.body) && m.moveDelivery(g, from, p, to, res) {
			index, _ := searchJoined(g.members, to.joined)
			m.groups.setNext(g, index+1)
			return true
		}
	}
	return false
}
