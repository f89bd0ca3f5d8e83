package replica

import (
	"math"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/loss"
)

// QueueTerms holds the parameters that a Subscribe needs to join work queues.
type QueueTerms struct {
	Settings QueueSettings // settings for the queues that the Subscribe creates
	Window   uint16        // maximum number of unacknowledged messages on the connection; at least 1

	// These fields are zero below level.JobDetails.
	Details bool // jobs come with Delivery.Attempt and Delivery.DeadReason

	// AnyFilter has the indexes of the subscriptions for which the client gave only the queue's
	// name, ascending. They rejoin a new queue of that name whatever its filter is.
	AnyFilter []uint64

	KeepJobs bool // see work_keep.go; false below level.KeptJobs
}

// The flags of QueueTerms.
const (
	termsDetails = 1 << iota
	termsKeepJobs
	termsEnd
)

// SetQueue creates a work queue or changes its settings. It is an operator's command. The outcome
// is Unknown if the queue does not exist and Filter is empty, and Stale if the queue has a
// different filter. Lowering a limit does not discard messages.
type SetQueue struct {
	Name     string
	Filter   string // may be empty for an existing queue
	Settings QueueSettings
	AtLimit  QueuePolicy // must be zero below level.RefusingQueues
}

// RemoveQueue removes a work queue with its messages and memberships. If the name ends with
// topic.DeadSuffix, it only discards the dead letters. It is an operator's command. The outcome is
// Unknown if there is no such queue.
type RemoveQueue struct {
	Name string
}

func (c *SetQueue) apply(m *Machine, res *Result) Outcome {
	// Each queue that an operator creates is charged to its own account. With one account for all
	// of them, a user who fills one queue would use up the share of the others.
	q, operator := m.work.byName[c.Name], m.accounts.pin(Holder{OperatorHolder, c.Name})
	defer m.accounts.unpin(operator)
	switch {
	case q == nil && c.Filter == "":
		return Unknown
	case q == nil && (!m.roomForQueue(c.Filter) || !m.mayCreateQueue(operator, c.Filter)):
		return Full
	case q == nil:
		q = m.createQueue(c.Name, c.Filter, c.Settings, operator, res)
	case c.Filter != "" && c.Filter != q.filter:
		return Stale
	}
	// A queue that refuses publishers when full is charged to the operator's account. Otherwise its
	// creator could stop all publishers by using up its own share.
	if q.account != operator && (c.AtLimit == RefuseNew || q.account.Kind == UnknownHolder && m.level >= level.Shares) {
		m.chargeQueue(q, -1)
		q.account = operator
		m.chargeQueue(q, 1)
	}

	oldSettings, oldPolicy := q.QueueSettings, q.policy
	removeFromHeap(&m.work.idle, q.heapIndex) // remove it first, since changing Expiry would break the heap's order
	q.QueueSettings = c.Settings.or(q.QueueSettings)
	m.setPolicy(q, c.AtLimit)
	if q.QueueSettings != oldSettings || q.policy != oldPolicy {
		q.author = m.author(res.Node)
	}
	if oldSettings.AckDeadline == Off && q.AckDeadline != Off {
		m.meter.count(len(q.live.assigned), recipientPrice) // nodes begin to time these
		res.queueNews().Timed = c.Name
	}

	m.work.watchIdle(q, m.startFor(nil))
	for _, l := range q.lanes() {
		for _, w := range l.workers {
			m.work.updateReady(w)
		}
	}
	return Applied
}

func (c *RemoveQueue) apply(m *Machine, _ *Result) Outcome {
	switch l := m.work.lane(c.Name); {
	case l == nil:
		return Unknown
	case l == &l.queue.dead:
		m.clearLane(l, loss.QueueRemoved)
	default:
		m.removeQueue(l.queue, loss.QueueRemoved)
	}
	return Applied
}

// Append implements Command.
func (c *SetQueue) Append(dst []byte) []byte {
	dst = append(dst, kindSetQueue)
	dst = appendString(dst, c.Name)
	dst = appendString(dst, c.Filter)
	dst = c.Settings.append(dst)
	if c.AtLimit != 0 {
		dst = append(dst, byte(c.AtLimit))
	}
	return dst
}

// Append implements Command.
func (c *RemoveQueue) Append(dst []byte) []byte {
	dst = append(dst, kindRemoveQueue)
	return appendString(dst, c.Name)
}

// append appends t as a prefix of a Subscribe's encoding. It appends nothing if t is nil.
func (t *QueueTerms) append(dst []byte) []byte {
	if t == nil {
		return dst
	}
	dst = append(dst, kindJoin)
	dst = t.Settings.append(dst)
	flags := bit(t.Details, termsDetails) | bit(t.KeepJobs, termsKeepJobs)
	if flags != 0 || len(t.AnyFilter) > 0 { // a leading 0 marks these fields, since Window is never 0
		dst = append(dst, 0, flags)
		dst = appendAscending(dst, t.AnyFilter)
	}
	return appendNumbers(dst, uint64(t.Window))
}

func (d *decoder) queueTerms() *QueueTerms {
	t := &QueueTerms{
		Settings: d.queueSettings(),
		Window:   d.uint16(),
	}
	if t.Window == 0 && d.level >= level.JobDetails {
		flags := d.flags(termsEnd)
		t.Details = flags&termsDetails != 0
		t.KeepJobs = flags&termsKeepJobs != 0
		t.AnyFilter = d.ascending()
		t.Window = d.uint16()
		d.check(flags != 0 || len(t.AnyFilter) > 0, "a queue's terms announce options, but have none")
	}
	if t.KeepJobs {
		d.require(level.KeptJobs)
	}

	d.check(t.Window > 0, "a queue's terms have a window of 0")
	return t
}

func (d *decoder) workCommand(kind byte) Command {
	d.require(level.Queues)

	switch kind {
	case kindSetQueue:
		c := d.setQueue()
		c.AtLimit = d.policy()
		return c
	case kindRemoveQueue:
		return &RemoveQueue{Name: d.laneName()}
	case kindRepairQueue:
		return d.repairQueue()
	case kindFailJob:
		return d.failJob()
	case kindSteerWorker:
		return d.steerWorker()
	}

	terms := d.queueTerms()
	next := d.Byte()
	d.check(next == kindSubscribe, "a queue's terms are not followed by a subscription")
	s := d.subscribe()
	s.Queues = terms
	return s
}

func (d *decoder) setQueue() *SetQueue {
	c := &SetQueue{
		Name:     d.laneName(),
		Filter:   string(d.Block(math.MaxUint16)),
		Settings: d.queueSettings(),
	}

	d.check(topic.ValidQueueName(c.Name), "invalid queue name")
	d.check(c.Filter == "" || topic.ValidQueueFilter(c.Filter), "invalid queue filter")
	return c
}

func (d *decoder) laneName() string {
	return string(d.Block(uint64(topic.MaxQueueName + len(topic.DeadSuffix))))
}

// refusals reads Ack.Refused, which is left out if it is empty.
func (d *decoder) refusals() []uint64 {
	if len(d.Rest) == 0 || d.level < level.Queues {
		return nil
	}
	list := d.ascending()
	d.check(len(list) > 0, "empty list of refused deliveries")
	return list
}
