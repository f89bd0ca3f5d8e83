package broker

import (
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
)

// The state machine remembers the workers that have lost their queue or their permission
// (replica/work_rejoin.go). Their node checks whether they can rejoin when the queue is created,
// when permissions or trust.toml change, and when a session is resumed.

// queuesChanged lets this node's workers rejoin new queues, and applies a new deadline to the jobs
// that they have already.
func (d *dispatcher) queuesChanged(news *replica.QueueNews) {
	for _, name := range news.Awaited {
		for _, id := range d.machine.SuspendedWorkers(name) {
			if c := d.byID[id]; c != nil {
				c.recheckQueue(name)
			}
		}
	}

	d.machine.JobHolders(news.Timed, func(id string) {
		if c := d.byID[id]; c != nil {
			c.timeJobs()
		}
	})
}

// rejoinQueues lets the client rejoin all the queues that it can. It is called on the
// apply goroutine.
func (c *client) rejoinQueues(m *replica.Machine) {
	for _, name := range m.SuspendedFrom(c.id) {
		c.recheckQueue(name)
	}
}

// recheckQueue lets the client rejoin a queue, or suspends it, as its permissions demand. It is
// called on the apply goroutine.
func (c *client) recheckQueue(name string) {
	m, ok := c.broker.machine.Membership(c.id, name)
	if !ok {
		return
	}

	// A worker that resumes its session need not subscribe, so no refusal would tell the operators.
	if c.takeVerdict(m.Filter) == trust.NoTake {
		c.recordForbidden(c.explainVerdict(c.broker.config.Trust(), trust.NoTake, m.Filter))
	}

	switch {
	case m.Suspended && c.mayRejoin(m):
		c.steerWorker(m.Filter, true)
	case !m.Suspended && !c.mayShare(m.Filter):
		c.steerWorker(m.Filter, false)
	case m.Suspended && c.handshake.secondary && !c.persistent: // a resumed session must be able to unsubscribe
		c.closeIfMissing([]mqtt.Subscription{{Filter: m.Filter}})
	}
}

// mayRejoin reports whether a SUBSCRIBE could give the client this membership.
func (c *client) mayRejoin(m replica.Membership) bool {
	if c.takeVerdict(m.Filter) != trust.Allowed {
		return false
	}

	// A subscription at QoS 2 is granted at QoS 1.
	return c.mayJoin(m.Filter, m.QoS, true) || m.QoS == 1 && c.mayJoin(m.Filter, 2, true)
}

// suspendFromQueues suspends the client from the work queues among the filters, if the machine
// level allows that. It returns the remaining filters.
func (c *client) suspendFromQueues(filters []string) (rest []string) {
	for _, filter := range filters {
		if topic.IsQueue(filter) && c.broker.supports(level.Rejoins) {
			c.steerWorker(filter, false)
		} else {
			rest = append(rest, filter)
		}
	}
	return rest
}

func (c *client) steerWorker(filter string, rejoin bool) {
	name, _, _ := topic.ParseQueue(filter)
	c.outbox.whileConnected(func() {
		c.backlog.add(postponed{
			cmd:   &replica.SteerWorker{Connection: c.number, Filter: filter, Rejoin: rejoin},
			token: replica.Token{Owner: &steering{client: c, queue: name}},
		})
	})
}

// steering receives the result of a SteerWorker command.
type steering struct {
	client *client
	queue  string
}

// applied checks the permissions again, since they may have changed while the command was ordered.
func (s *steering) applied(d *dispatcher, r *replica.Result) {
	d.effects(r, r.Effects)
	s.client.closeIfLost(r)
	if r.Outcome == replica.Applied {
		s.client.recheckQueue(s.queue)
	}
}
