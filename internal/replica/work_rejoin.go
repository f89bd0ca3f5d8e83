package replica

import (
	"strings"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/util/container"
)

// MQTT cannot tell a client that a subscription has ended. So from level.Rejoins on, a worker whose
// queue is removed, or that loses its permission, is only suspended. Its session remembers the
// subscription until the client unsubscribes. The state machine knows no permissions, so the
// client's node decides when the worker rejoins.

// suspendedWorker is a subscription to a work queue that gets no jobs at present. It counts as much
// as a worker towards the limits, so rejoining needs no room.
type suspendedWorker struct {
	recordState
	workerTerms
	session *session
	name    string      // of the lane
	filter  fingerprint // of the queue that the worker has left
}

// accepts reports whether the subscription fits a queue with the filter.
func (w *suspendedWorker) accepts(filter fingerprint) bool { return w.anyFilter || w.filter == filter }

func (s *session) suspended() map[string]*suspendedWorker {
	if s == nil || s.work == nil {
		return nil
	}
	return s.work.suspended
}

// SteerWorker suspends a connection's worker, or lets a suspended one rejoin. It never creates a
// queue. The outcome is Unknown if there is no such queue or worker.
type SteerWorker struct {
	Connection uint64
	Filter     string // $queue/name/filter, for which the node has checked the permissions
	Rejoin     bool
}

func (c *SteerWorker) connection() uint64 { return c.Connection }

// Append implements Command.
func (c *SteerWorker) Append(dst []byte) []byte {
	dst = appendHead(dst, kindSteerWorker, c.Connection)
	dst = appendString(dst, c.Filter)
	return append(dst, bit(c.Rejoin, 1))
}

func (d *decoder) steerWorker() *SteerWorker {
	d.require(level.Rejoins)

	c := &SteerWorker{Connection: d.connection()}
	c.Filter, _ = d.filter()
	c.Rejoin = d.bool()

	_, filter, ok := topic.ParseQueue(c.Filter)
	d.check(ok && filter != "", "the filter is not that of a queue")
	return c
}

func (m *Machine) steerWorker(s *session, c *SteerWorker) Outcome {
	name, filter, _ := topic.ParseQueue(c.Filter)
	l := m.work.lane(name)
	if l == nil || l.queue.filter != filter {
		return Unknown
	}

	switch active, suspended := s.workers()[l], s.suspended()[name]; {
	case !c.Rejoin && active != nil:
		m.suspendWorker(active)
	case c.Rejoin && suspended != nil && suspended.accepts(l.queue.fingerprint):
		m.setWorker(s, l, suspended.workerTerms)
	default:
		return Unknown
	}
	return Applied
}

// suspendWorker takes a worker out of its lane. Below level.Rejoins that is final.
func (m *Machine) suspendWorker(w *worker) {
	m.removeWorker(w)
	if m.level < level.Rejoins {
		return
	}

	m.addSuspended(&suspendedWorker{
		workerTerms: w.workerTerms,
		session:     w.session,
		name:        w.lane.name,
		filter:      w.lane.queue.fingerprint,
	})
}

func (m *Machine) addSuspended(w *suspendedWorker) {
	m.meter.count(1, recordPrice)

	own := w.session.ensureWork()
	if own.suspended == nil {
		own.suspended = map[string]*suspendedWorker{}
	}
	own.suspended[w.name] = w

	all := m.work.suspended
	if all[w.name] == nil {
		all[w.name] = map[*session]*suspendedWorker{}
	}
	all[w.name][w.session] = w

	m.chargeSubscription(w.session, workerCost)
	m.changes.touch(w)
}

func (m *Machine) removeSuspended(w *suspendedWorker) {
	m.meter.count(1, recordPrice)

	own := w.session.work
	own.suspended = container.Delete(own.suspended, w.name, &own.suspendedPeak)

	all := m.work.suspended
	delete(all[w.name], w.session)
	if len(all[w.name]) == 0 {
		delete(all, w.name)
	}

	m.chargeSubscription(w.session, -workerCost)
	m.changes.drop(w)
}

// suspendedFor returns the session's suspended subscription that is given as $queue/name or
// $queue/name/filter, or nil.
func (s *session) suspendedFor(subscribed string) *suspendedWorker {
	name, filter, ok := topic.ParseQueue(subscribed)
	if w := s.suspended()[name]; ok && w != nil && (filter == "" || w.accepts(fingerprintOf(filter))) {
		return w
	}
	return nil
}

func (w *suspendedWorker) appendKey(dst []byte) []byte {
	dst = appendSessionKey(dst, recordSuspended, w.session)
	return append(dst, w.name...)
}

func (w *suspendedWorker) appendValue(dst []byte) []byte {
	dst = appendString(dst, w.name)
	dst = appendNumbers(dst, w.session.createdAt, uint64(w.filter))
	return w.append(dst)
}

func (l *loader) suspendedWorker() record {
	w := &suspendedWorker{
		name:        l.laneName(),
		session:     l.sessionRef(),
		filter:      fingerprint(l.Uvarint()),
		workerTerms: l.workerTerms(),
	}

	l.require(level.Rejoins)
	l.check(topic.ValidQueueName(strings.TrimSuffix(w.name, topic.DeadSuffix)), "invalid queue name")
	if l.Err != nil {
		return nil
	}

	active := w.session.workers()[l.machine.work.lane(w.name)]
	l.check(active == nil, "a queue's subscriber is both active and suspended")
	l.machine.addSuspended(w)
	return w
}
