package broker

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
)

// The state machine keeps the work queues and assigns their messages (jobs) to subscribers
// (workers). The broker checks which clients may join a queue, sends them their jobs, and reports
// the jobs that have failed.

// settingPrefix begins the names of the user properties of SUBSCRIBE that configure a new queue.
const settingPrefix = "foxmq-queue-"

// These errors say why a client cannot join a queue.
var (
	errQueueName = fmt.Errorf("want $queue/<name>, with a name of 1 to %d bytes and no wildcard",
		topic.MaxQueueName)
	errQueueBadFilter = errors.New("the filter after $queue/<name>/ is not valid for a queue")
	errQueueNoLocal   = errors.New("$queue/ does not support No Local")
	errNoDeadLetters  = errors.New("there is no such queue of dead letters, and subscribing does not create one")
	errQueueUnknown   = errors.New("there is no such queue; $queue/<name>/<filter> creates one")
	errQueueFilter    = errors.New("the queue has another filter; $queue/<name> joins it")
	errQueueHistory   = errors.New("a SUBSCRIBE with foxmq-from cannot join a queue")
)

// joins reports whether the filter names a work queue, and the machine level is high enough for
// work queues.
func (r *request) joins(filter string) bool { return r.queues && topic.IsQueue(filter) }

func (r *request) refuseQueue(s *mqtt.Subscription, code mqtt.ReasonCode, why error) mqtt.ReasonCode {
	r.client.broker.counters.RefusedFilters.Add(1)
	r.client.logRefusal("subscription to a queue refused", zap.Error(fmt.Errorf("%.200q: %w", s.Filter, why)))
	r.explanation = explain(why)
	return code
}

// complete checks a subscription to a work queue, adds the queue's filter if it is missing, and
// reports whether the queue exists.
func (r *request) complete(s *mqtt.Subscription) (exists bool, err error) {
	c := r.client
	name, filter, ok := topic.ParseQueue(s.Filter)
	s.NoLocal = s.NoLocal && !c.bridge
	switch {
	case !topic.ValidQueueName(strings.TrimSuffix(name, topic.DeadSuffix)):
		return false, errQueueName
	case !ok:
		return false, errQueueBadFilter
	case s.NoLocal:
		return false, errQueueNoLocal
	}

	exists, err = c.matchQueue(s, name, filter)
	missed := err != nil || !exists && !c.mayJoin(s.Filter, s.QoS, false) && c.mayJoin(s.Filter, s.QoS, true)
	if missed && !r.caughtUp { // this node may not have applied the queue's creation or removal yet
		r.caughtUp = true
		ctx, cancel := context.WithTimeout(c.ctx, c.broker.config.ConnectTimeout)
		defer cancel()

		// Waits until this node has caught up; on failure its present state is used.
		_, _ = c.broker.Order(ctx, c.streamKey, &replica.Tick{})
		return c.matchQueue(s, name, filter)
	}
	return exists, err
}

// matchQueue compares a subscription with this node's present state of its work queue, and adds
// the queue's filter if it is missing.
func (c *client) matchQueue(s *mqtt.Subscription, name, filter string) (exists bool, err error) {
	c.source.Pause()
	var queue replica.QueueView
	err = c.broker.config.State.Do(func(m *replica.Machine) { queue, exists = m.ViewWorkQueue(name) })

	switch {
	case err != nil:
	case !exists && strings.HasSuffix(name, topic.DeadSuffix):
		err = errNoDeadLetters
	case !exists && filter == "":
		err = errQueueUnknown
	case filter == "":
		s.Filter += "/" + queue.Filter
	case exists && filter != queue.Filter:
		err = errQueueFilter
	}
	return exists, err
}

// readTerms returns the settings with which the request joins or creates queues, and sets badTerms
// if a property is not valid.
func (r *request) readTerms(p *mqtt.Subscribe) *replica.QueueTerms {
	if r.terms != nil {
		return r.terms
	}

	r.terms = &replica.QueueTerms{Window: r.client.sendMaximum}
	for name, value := range p.UserProperties.All() {
		if name == fromProperty {
			r.badTerms = errQueueHistory
		} else if key, ok := strings.CutPrefix(name, settingPrefix); ok && r.badTerms == nil {
			r.badTerms = r.client.setQueue(&r.terms.Settings, key, value)
		}
	}
	return r.terms
}

// setQueue parses one queue setting from a user property. The expiry is limited to the maximum
// session expiry, or to the default expiry of queues if that is longer.
func (c *client) setQueue(s *replica.QueueSettings, key, value string) error {
	limits := replica.MaxQueueSettings
	var field *uint32
	var most uint32
	switch key {
	case "max-messages":
		field, most = &s.Messages, limits.Messages
	case "max-bytes":
		field, most = &s.Bytes, limits.Bytes
	case "expiry":
		field = &s.Expiry
		most = max(replica.DefaultQueueSettings.Expiry, uint32(c.initialLimits.MaxSessionExpiry/time.Second))
	case "max-attempts":
		field, most = &s.Attempts, limits.Attempts
	case "prefetch":
		field, most = &s.Prefetch, limits.Prefetch
	case "at-limit":
		return errors.New("only an operator can make a queue refuse, with `foxmq queue set --at-limit`")
	default:
		return fmt.Errorf("unknown property %.60q: want max-messages, max-bytes, expiry, max-attempts or prefetch",
			settingPrefix+key)
	}

	n, err := strconv.ParseUint(value, 10, 32)
	if err != nil || n == 0 || n > uint64(most) {
		return fmt.Errorf("%s%s: want a number from 1 to %d", settingPrefix, key, most)
	}
	*field = uint32(n)
	return nil
}

// withoutJobs returns the effects of a result without those of kind Assign, which hand out jobs and
// always come last.
func withoutJobs(effects []replica.Effect) []replica.Effect {
	for len(effects) > 0 && effects[len(effects)-1].Kind == replica.Assign {
		effects = effects[:len(effects)-1]
	}
	return effects
}

// sendJobs queues the jobs for this node's clients. It runs after all other effects of a result, so
// that jobs follow CONNACK and SUBACK.
func (d *dispatcher) sendJobs(assigns []replica.Effect) {
	for i := range assigns {
		c := d.clientOf(&assigns[i])
		job := assigns[i].Delivery
		if c == nil {
			continue
		}

		wasWorker := c.isWorker.Swap(true)
		if !wasWorker {
			c.outbox.whileConnected(func() { c.outbox.session.Work() })
		}

		e := d.deliveryEntry(c, job, d.now)
		e.Numbered = true
		e.Free = true
		e.Message.applied = d.now

		_, e.Withheld = c.outbox.withholds(&e, job.Position.Index, job.Queue)
		if e.Withheld && strings.HasSuffix(job.Queue, topic.DeadSuffix) {
			// A dead letter that the client may not read stays assigned to it; if refused, it would
			// be assigned again at once.
			continue
		}
		d.push(c, &e)
	}
}

// endedByClient reports whether a worker's connection has ended because of the client, and not
// because of its node or an operator.
func (c *client) endedByClient() bool {
	if !c.isWorker.Load() || c.broker.quit.Err() != nil || c.broker.config.State.Stalled() {
		return false
	}

	switch c.outbox.reason() {
	case mqtt.ServerShuttingDown, mqtt.ServerBusy, mqtt.UseAnotherServer,
		mqtt.AdministrativeAction, mqtt.NotAuthorized, mqtt.MaximumConnectTime:
		return false
	}
	return true
}
