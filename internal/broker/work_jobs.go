package broker

import (
	"slices"
	"strconv"
	"strings"

	"github.com/foxmq/foxmq/internal/broker/session"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
)

// If a SUBSCRIBE has the user property jobProperty, its jobs have attemptProperty, and its dead
// letters deadReasonProperty too.
const (
	jobProperty        = "foxmq-job"
	attemptProperty    = "foxmq-attempt"
	deadReasonProperty = "foxmq-dead-reason"
)

// keepJobsProperty in a SUBSCRIBE asks that the worker's jobs wait for it if its node fails.
const keepJobsProperty = "foxmq-keep-jobs"

// unstartedProperty in a DISCONNECT says that the worker has begun none of its unacknowledged jobs.
const unstartedProperty = "foxmq-unstarted"

// withoutJobs returns the effects of a result without those that hand out jobs, which
// always come last.
func withoutJobs(effects []replica.Effect) []replica.Effect {
	for len(effects) > 0 && assignsJobs(effects[len(effects)-1].Kind) {
		effects = effects[:len(effects)-1]
	}
	return effects
}

func assignsJobs(kind replica.Kind) bool { return kind == replica.Assign || kind == replica.PackedJobs }

// sendJobs queues the jobs for this node's clients. It runs after all other effects of a result, so
// that jobs follow CONNACK and SUBACK.
func (d *dispatcher) sendJobs(r *replica.Result, assigns []replica.Effect) {
	send := func(e *replica.Effect) {
		if c := d.clientOf(e); c != nil {
			d.sendJob(c, e.Delivery)
		}
	}

	for i := range assigns {
		if e := &assigns[i]; e.Kind == replica.PackedJobs {
			r.Unpack(e, send)
		} else {
			send(e)
		}
	}
}

func (d *dispatcher) sendJob(c *client, job *replica.Delivery) {
	wasWorker := c.isWorker.Swap(true)
	if !wasWorker {
		c.outbox.whileConnected(func() { c.outbox.session.Work() })
	}
	if d.machine.HasAckDeadline(job.Queue) {
		c.timeJobs()
	}

	e := d.deliveryEntry(c, job, d.now)
	e.Numbered = true
	e.Free = true
	e.Message.applied = d.now
	if job.Attempt > 0 {
		d.shareDetails(&e.Message, job)
		e.Size = e.Message.size()
	}

	_, e.Withheld = c.outbox.withholds(&e, job.Position.Index, job.Queue)
	if e.Withheld {
		d.withholdJob(c, &e, job.Queue)
	} else {
		d.push(c, &e)
	}
}

// withholdJob deals with a job that is too large for its worker, or not permitted.
func (d *dispatcher) withholdJob(c *client, e *session.Entry[outgoing], queue string) {
	membership, isMember := d.machine.Membership(c.id, queue)
	lostQueue := isMember && !c.mayShare(membership.Filter)
	if lostQueue {
		// The worker leaves first, or it would get the job again until no attempt is left.
		c.unsubscribe([]string{membership.Filter})
	}

	switch {
	case lostQueue && d.broker.supports(level.JobDetails):
		c.outbox.whileConnected(func() { c.failJob(e.Number, 0) }) // not the job's fault
	case strings.HasSuffix(queue, topic.DeadSuffix):
		// A dead letter stays assigned; if refused, it would be assigned again at once.
	case d.broker.supports(level.JobDetails):
		c.outbox.whileConnected(func() { c.failJob(e.Number, replica.JobUndeliverable) })
	default:
		d.push(c, e) // the session reports it as refused
	}
}

// detailedProperties are the properties that addDetails has made for a job.
type detailedProperties struct {
	of         jobDetails
	properties []byte
}

type jobDetails struct {
	message *replica.Message
	at      position
	order   bool
	attempt uint32
	reason  replica.Failure
}

// shareDetails is like addDetails, but lets the jobs of one message in many queues share their properties.
func (d *dispatcher) shareDetails(o *outgoing, job *replica.Delivery) {
	if o.extras == nil {
		o.extras = &entryExtras{}
	}

	details := jobDetails{job.Message, positionOfDelivery(job), job.Order, job.Attempt, job.DeadReason}
	if d.detailed.of != details {
		o.addDetails(job)
		d.detailed = detailedProperties{details, slices.Clip(o.extras.properties)}
	}
	o.extras.properties = d.detailed.properties
}

// addDetails adds the properties that jobProperty asks for, and removes the publisher's copies.
func (o *outgoing) addDetails(job *replica.Delivery) {
	properties := o.extras.properties
	if properties == nil {
		properties = o.message.Properties
	}

	properties = mqtt.CutUserProperties(properties, func(name, _ string) bool {
		return name == attemptProperty || name == deadReasonProperty
	})
	all := mqtt.UserProperties(properties).Add(attemptProperty, strconv.Itoa(int(job.Attempt)))
	if job.DeadReason != 0 {
		all = all.Add(deadReasonProperty, job.DeadReason.String())
	}
	o.extras.properties = all
}

// failJob reports a failed attempt ahead of the connection's end. The caller holds outbox.mu, and
// the client is connected.
func (c *client) failJob(number uint64, why replica.Failure) {
	c.backlog.add(postponed{cmd: &replica.FailJob{Connection: c.number, Number: number, Why: why}})
}

// noteUnstarted spares a worker's jobs if its DISCONNECT has unstartedProperty.
func (c *client) noteUnstarted(p *mqtt.Disconnect) {
	for name, value := range p.UserProperties.All() {
		if name == unstartedProperty && value == "1" {
			c.outbox.whileConnected(func() { c.sparesJobs = true })
		}
	}
}

// endedByClient reports whether a worker's connection has ended because of the client, and not
// because of its node or an operator, and so counts against its jobs. The connection must
// be closing.
func (c *client) endedByClient() bool {
	if !c.isWorker.Load() || c.sparesJobs || c.broker.quit.Err() != nil || c.broker.config.State.Stalled() {
		return false
	}

	switch c.outbox.reason() {
	case mqtt.ServerShuttingDown, mqtt.ServerBusy, mqtt.UseAnotherServer,
		mqtt.AdministrativeAction, mqtt.NotAuthorized, mqtt.MaximumConnectTime:
		return false
	}
	return true
}

// interruptedByNode reports whether the connection has ended because this node stops, is
// drained or has no quorum. The connection must be closing.
func (c *client) interruptedByNode() bool {
	if c.sparesJobs || c.sentDisconnect {
		return false
	}

	switch c.outbox.reason() {
	case mqtt.ServerShuttingDown, mqtt.ServerBusy, mqtt.UseAnotherServer:
		return true
	case mqtt.AdministrativeAction, mqtt.NotAuthorized, mqtt.MaximumConnectTime:
		return false
	}
	return c.broker.quit.Err() != nil || c.broker.config.State.Stalled()
}
