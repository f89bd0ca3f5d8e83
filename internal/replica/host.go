package replica

import (
	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/replica/account"
	"github.com/foxmq/foxmq/internal/replica/bridges"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/record"
	"github.com/foxmq/foxmq/internal/replica/timers"
	"github.com/foxmq/foxmq/internal/util/share"
)

// host is all that the parts can reach of the Machine. Each part declares the few methods that it needs
// in its own interface Host. They are not methods of the Machine, or its users could call them too.
type host struct{ m *Machine }

// Memory, for the accounts and the operators' settings.

func (h host) FitsMemory(a *account.Account, p limit.Pool, room share.Pool, more int64) bool {
	return h.m.fitsMemory(a, p, room, more)
}

func (h host) SettingFits(used, more int64) bool { return h.m.settingFits(used, more) }
func (h host) UrgentFits(used, more int64) bool  { return h.m.urgentFits(used, more) }
func (h host) MemoryBound() int64                { return h.m.MemoryBound() }
func (h host) StateBytes() int64                 { return h.m.CountedBytes() }

// For bans.

func (h host) IntervalStart() int64 {
	return command.After(h.m.step.BanTime(), uint32(h.m.lagFor(nil)))
}

// For claims.

func (h host) OwesWill(client string) bool { return h.m.sessions.owesWill(client) }
func (h host) Fence(client string)         { h.m.fence(client) }

func (h host) Incarnation(node int) (run uint64, started bool) {
	return h.m.Incarnation(node), h.m.followers.mayHaveClients(node)
}

func (h host) IsConnected(conn command.Conn, client, user string) bool {
	s := h.m.node(conn.Node).connections[conn.Number]
	return s != nil && s.client == client && s.user == user
}

// For corrections.

func (h host) Members() event.Members { return h.m.members.list.Size() }

// For marks.

func (h host) MayMark(number int) bool {
	return h.m.members.list.Slot(number) >= 0 && h.m.Trust().IsAdministrator(number)
}

// For timers.

func (h host) QueueRefuses(msg *command.Message) bool {
	return h.m.work.refusing.Len() > 0 && h.m.refuses(msg)
}

func (h host) PublishFired(t timers.Fired, res *effect.Result) bool { return h.m.publishFired(t, res) }

func (h host) DeleteValue(owner record.Record, res *effect.Result) *command.Message {
	return h.m.deleteValue(owner.(*ownership), res)
}

// For bridges.

func (h host) Retained(topic string) bridges.Value {
	e, _ := h.m.retained.topics.Get(topic)
	return e.forBridges()
}

func (h host) DiscardRetained(filter string) { h.m.retained.discard(filter) }

// For admission.

func (h host) Followers() int                                    { return len(h.m.followers.list) }
func (h host) AdmissionChanged()                                 { h.m.followers.view = nil }
func (h host) Expel(invitation follower.Key, res *effect.Result) { h.m.expel(invitation, res) }
