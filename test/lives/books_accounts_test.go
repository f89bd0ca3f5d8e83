package lives

import (
	"fmt"
	"time"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/replica/loss"
)

// account is a session, group, queue or bridge, with all messages that were published for it.
type account struct {
	name    string               // also the second level of its topics, which no other account has
	filter  string               // to which its consumers subscribe; "" for the bridge
	queue   *admin.QueueSettings // nil: it is no queue
	ordered bool                 // until the faults begin, the messages of a topic arrive in order

	backlog int          // how many messages it gets while all consumers are away
	flow    int          // how many it gets each time that some return; 0: it gets only the backlog
	prepare func(*entry) // if not nil, it is called for each new entry

	// cause is the only reason for which the account may lose a message, and only one for which
	// isTrue holds. If isTrue is nil, it may lose none.
	cause  loss.Reason
	isTrue func(*entry) bool

	consumers []*consumer

	// Guarded by books.recording.
	entries    []*entry
	counted    map[*host]int // the drops that each node has counted
	returned   time.Time     // when a consumer first connected after all had left
	breakdowns int           // connections that have ended against their consumer's will
}

// entry is a message in an account.
type entry struct {
	number  int // in the account
	key     int // the last level of its topic
	expiry  time.Duration
	padding int  // bytes
	poison  bool // it crashes each worker
	calm    bool // it was published before the faults began

	sent         time.Time
	acknowledged time.Time // zero: it was refused, or its fate is unknown
	refused      bool
	toldDropped  string // the cause that its publisher was told

	delivered time.Time // when it was first handled, or read as a dead letter
	by        *consumer
	dead      bool
}

const (
	shortExpiry = 30 * time.Second // of sessions, queues and messages; each outage is longer
	longExpiry  = 30 * time.Hour   // outlasts each life

	room = 5 // how many messages fit into a small queue, or into the quota
	keys = 6 // how many topics an account has
)

// drawAccounts returns the accounts of a life.
func (b *books) drawAccounts() (all []*account) {
	all = append(all, b.drawSessions()...)
	all = append(all, b.drawGroups()...)
	all = append(all, b.drawQueues()...)
	all = append(all, b.drawBridge())

	for _, a := range all {
		a.counted = map[*host]int{}
		if a.queue != nil {
			a.filter = "$queue/" + a.name
			a.queue.Filter = topicsOf(a.name)
		}
		for i, c := range a.consumers {
			c.books, c.account, c.rng = b, a, b.newRand()
			c.id = fmt.Sprint(a.name, "-", i)
		}
	}
	return all
}

func topicsOf(account string) string { return "books/" + account + "/#" }

// lasting returns a consumer whose session outlasts the life.
func lasting(returns comeback) *consumer {
	return &consumer{expiry: longExpiry, returns: returns}
}

func (c *consumer) as(user string) *consumer {
	c.user = user
	return c
}

// steadyName is the name of a session that may lose nothing.
const steadyName = "steady"

func (b *books) drawSessions() []*account {
	session := func(name string, c *consumer) *account {
		return &account{name: name, filter: topicsOf(name), ordered: true, backlog: 2 * room, consumers: []*consumer{c}}
	}

	steady := session(steadyName, lasting(second))
	steady.flow = 2

	punctual := session("punctual", &consumer{expiry: shortExpiry, returns: punctually})
	punctual.mayLose(loss.SessionExpired, b.stayedAway(punctual))

	gone := session("gone", &consumer{expiry: shortExpiry, returns: never})
	gone.mayLose(loss.SessionExpired, b.stayedAway(gone))

	permits := session("permits", lasting(first))
	permits.prepare = func(e *entry) { e.expiry = pick(b.rng, shortExpiry, shortExpiry, longExpiry) }
	permits.mayLose(loss.MessageExpired, (*entry).mayHaveExpired)

	limited := session("limited", lasting(third).as(quotaUser))
	limited.mayLose(loss.QuotaFull, func(e *entry) bool { return e.number >= room })

	tenant := session("tenant", lasting(first).as(tenantUser))
	tenant.flow = 2
	tenant.mayLose(loss.ReadDenied, b.metRevocation)

	return []*account{steady, punctual, gone, permits, limited, tenant}
}

func (b *books) drawGroups() []*account {
	group := func(name, prefix string, members ...*consumer) *account {
		filter := "$share/" + prefix + name + "/" + topicsOf(name)
		return &account{name: name, filter: filter, backlog: 3 * keys, flow: keys, consumers: members}
	}
	const byTopic = "foxmq-by-topic."

	// An ordinary group keeps a member's backlog for that member, so all have to return.
	turns := group("turns", "", lasting(first), lasting(second), lasting(third))

	keyed := group("keyed", byTopic, lasting(first),
		lasting(pick(b.rng, first, second, never)), lasting(pick(b.rng, second, third, never)))
	keyed.ordered = true
	keyed.backlog = pick(b.rng, 3*keys, 3*keys, 3*keys, 300*keys) // the last moves in several steps

	mixed := group("mixed", pick(b.rng, "", byTopic), lasting(first).as(tenantUser), lasting(second))
	mixed.mayLose(loss.ReadDenied, b.metRevocation)

	tenants := group("tenants", pick(b.rng, "", byTopic), lasting(first).as(tenantUser))
	tenants.mayLose(loss.ReadDenied, b.metRevocation)

	rejoining := group("rejoining", pick(b.rng, "", byTopic), lasting(second).as(tenantUser))
	rejoining.consumers[0].givesUp = true
	rejoining.mayLose(loss.ReadDenied, b.metRevocation)

	return []*account{turns, keyed, mixed, tenants, rejoining}
}

func (b *books) drawQueues() []*account {
	queue := func(name string, settings admin.QueueSettings, workers ...*consumer) *account {
		return &account{name: name, queue: &settings, backlog: 2 * room, consumers: workers}
	}
	worker := func(returns comeback) *consumer { return &consumer{returns: returns} }

	// The workers run several jobs at once, so good jobs are beside the poison when it strikes.
	crashing := queue("crashing", admin.QueueSettings{MaxAttempts: 3, Prefetch: 3}, worker(first))
	for range b.rng.IntN(3) {
		crashing.consumers = append(crashing.consumers, worker(pick(b.rng, first, third)))
	}
	for _, c := range crashing.consumers {
		c.runsJobs = true
	}
	crashing.consumers = append(crashing.consumers, &consumer{returns: first, readsDead: true})
	crashing.backlog, crashing.flow = room, 1
	poisoned := 3 + b.rng.IntN(3)
	crashing.prepare = func(e *entry) { e.poison = e.number%7 == poisoned }

	full := queue("full", admin.QueueSettings{MaxMessages: room}, worker(second))
	full.mayLose(loss.QueueFull, func(e *entry) bool { return e.number >= room })

	evicting := queue("evicting", admin.QueueSettings{MaxMessages: room, AtLimit: "drop-oldest"}, worker(second))
	evicting.mayLose(loss.QueueEvicted, func(e *entry) bool { return e.number < evicting.backlog-room })

	refusing := queue("refusing", admin.QueueSettings{MaxMessages: room, AtLimit: "refuse"}, worker(third))

	expiring := admin.QueueSettings{Expiry: uint32(shortExpiry.Seconds())}
	tended := queue("tended", expiring, worker(punctually))
	tended.mayLose(loss.QueueExpired, b.stayedAway(tended))

	deserted := queue("deserted", expiring, worker(never))
	deserted.mayLose(loss.QueueExpired, b.stayedAway(deserted))

	errands := queue("errands", admin.QueueSettings{}, lasting(first).as(tenantUser))
	errands.flow = 2

	return []*account{crashing, full, evicting, refusing, tended, deserted, errands}
}

// bridgeName is the name of the bridge, and of its account.
const bridgeName = "reports"

// drawBridge returns the account of a bridge whose backlog exceeds a segment of the history.
func (b *books) drawBridge() *account {
	a := &account{name: bridgeName, backlog: 30}
	a.prepare = func(e *entry) { e.padding = 50_000 }
	if b.freeDisk == nearlyFull {
		a.mayLose(loss.BridgeGap, func(*entry) bool { return true })
	}
	return a
}

func (a *account) mayLose(cause loss.Reason, isTrue func(*entry) bool) {
	a.cause, a.isTrue = cause, isTrue
}

// stayedAway returns the test whether an account's consumers have been away for their expiry, not
// counting the outage.
func (b *books) stayedAway(a *account) func(*entry) bool {
	// An outage costs a session one beat, and the cluster orders before all nodes are ready.
	const margin = shortExpiry / 4

	return func(*entry) bool {
		away := period{b.left, a.returned}
		stalled := b.stalled
		if !a.returned.IsZero() && (stalled.to.IsZero() || a.returned.Before(stalled.to)) {
			stalled.to = a.returned
		}
		return away.length()-stalled.length() >= shortExpiry-margin
	}
}

// metRevocation reports whether a message may have been on its way while the tenant had no
// permission.
func (b *books) metRevocation(e *entry) bool {
	return !e.calm && (b.revoked.to.IsZero() || e.sent.Before(b.revoked.to))
}

// clockMargin is how far the nodes may misjudge the age of a message.
const clockMargin = 3 * time.Second

func (e *entry) mayHaveExpired() bool { return time.Since(e.sent) >= e.expiry-clockMargin }

func (e *entry) hasExpired() bool {
	return e.expiry > 0 && !e.acknowledged.IsZero() && time.Since(e.acknowledged) > e.expiry+clockMargin
}
