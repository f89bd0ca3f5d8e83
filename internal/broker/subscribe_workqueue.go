package broker

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
)

// The state machine keeps the work queues and assigns their messages (jobs) to subscribers
// (workers). The broker checks which clients may join a queue, sends them their jobs, and reports
// the jobs that have failed (work_*.go).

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
	errJobValue       = errors.New("foxmq-job has a value other than 1; set it to 1 or leave it out")
	errKeepJobsValue  = errors.New("foxmq-keep-jobs has an unknown value; set it to 1 or only, or leave it out")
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

	if r.byName == nil {
		r.byName = map[*mqtt.Subscription]bool{}
	}
	r.byName[s] = filter == ""

	exists, err = c.matchQueue(s, name, filter)
	missed := err != nil || !exists && !c.mayJoin(s.Filter, s.QoS, false) && c.mayJoin(s.Filter, s.QoS, true)
	if missed && !r.caughtUp { // this node may not have applied the queue's creation or removal yet
		r.catchUp()
		return c.matchQueue(s, name, filter)
	}
	return exists, err
}

// catchUp waits until this node has applied all that was ordered before the request.
func (r *request) catchUp() {
	c := r.client
	r.caughtUp = true
	ctx, cancel := context.WithTimeout(c.ctx, c.broker.config.ConnectTimeout)
	defer cancel()

	_, _ = c.broker.Order(ctx, c.streamKey, &command.Tick{}) // on failure the present state is used
}

// matchQueue compares a subscription with this node's present state of its work queue, and adds
// the queue's filter if it is missing.
func (c *client) matchQueue(s *mqtt.Subscription, name, filter string) (exists bool, err error) {
	c.source.Pause()
	var queue replica.QueueView
	err = c.withState(func(m *replica.Machine) { queue, exists = m.ViewWorkQueue(name) })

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
func (r *request) readTerms(p *mqtt.Subscribe) *command.QueueTerms {
	if r.terms != nil {
		return r.terms
	}

	r.terms = &command.QueueTerms{Window: r.client.sendMaximum}
	for name, value := range p.UserProperties.All() {
		key, isSetting := strings.CutPrefix(name, settingPrefix)
		switch {
		case name == fromProperty:
			r.badTerms = errQueueHistory
		case r.badTerms != nil:
		case isSetting:
			r.badTerms = r.client.setQueue(&r.terms.Settings, key, value)
		case name == keepJobsProperty:
			r.badTerms = r.client.setKeepJobs(r.terms, value)
		case name != jobProperty:
		case !r.client.broker.supports(level.JobDetails):
			r.badTerms = level.TooLow(level.JobDetails, name)
		case value != "1":
			r.badTerms = errJobValue
		default:
			r.terms.Details = true
		}
	}
	return r.terms
}

// setKeepJobs parses the value of keepJobsProperty.
func (c *client) setKeepJobs(t *command.QueueTerms, value string) error {
	stopping := value == onlyKeptJobs
	switch {
	case !stopping && value != "1":
		return errKeepJobsValue
	case stopping && !c.broker.supports(level.StoppingWorkers): // it would get new jobs
		return level.TooLow(level.StoppingWorkers, keepJobsProperty+" = "+onlyKeptJobs)
	}

	t.KeepJobs = c.broker.supports(level.KeptJobs) // older releases ignore it too
	t.Stopping = stopping
	return nil
}

// termsFor returns the terms for a command with the packet's subscriptions at the given indexes.
func (r *request) termsFor(p *mqtt.Subscribe, indexes []int) *command.QueueTerms {
	terms := *r.readTerms(p)

	// The settings are for a new queue, where off is the default. Low levels cannot encode it.
	for _, field := range []*uint32{&terms.Settings.Backoff, &terms.Settings.AckDeadline} {
		if *field == command.Off {
			*field = 0
		}
	}

	// A hook has approved only the queue's present filter.
	if b := r.client.broker; !b.supports(level.Rejoins) || b.config.Hooks.Subscribe != nil {
		return &terms
	}

	for inCommand, inPacket := range indexes {
		if r.byName[&p.Subscriptions[inPacket]] {
			terms.AnyFilter = append(terms.AnyFilter, uint64(inCommand))
		}
	}
	return &terms
}

// setQueue parses one queue setting from a user property. The expiry is limited to the maximum
// session expiry, or to the default expiry of queues if that is longer.
func (c *client) setQueue(s *command.QueueSettings, key, value string) error {
	limits := command.MaxQueueSettingsAt(c.broker.config.Level())
	var field *uint32
	var most uint32
	switch key {
	case "max-messages":
		field, most = &s.Messages, limits.Messages
	case "max-bytes":
		return parseQueueSetting(&s.Bytes, key, value, limits.Bytes)
	case "expiry":
		field = &s.Expiry
		most = max(command.DefaultQueueSettings.Expiry, uint32(c.initialLimits.MaxSessionExpiry/time.Second))
	case "max-attempts":
		field, most = &s.Attempts, limits.Attempts
	case "prefetch":
		field, most = &s.Prefetch, limits.Prefetch
	case "backoff":
		field, most = &s.Backoff, limits.Backoff
	case "max-backoff":
		field, most = &s.MaxBackoff, limits.MaxBackoff
	case "ack-deadline":
		field, most = &s.AckDeadline, limits.AckDeadline
	case "at-limit":
		return errors.New("only an operator can make a queue refuse or evict, with `foxmq queue set --at-limit`")
	default:
		return fmt.Errorf("unknown property %.60q: want max-messages, max-bytes, expiry, max-attempts, prefetch, "+
			"backoff, max-backoff or ack-deadline", settingPrefix+key)
	}

	if value == "off" && (field == &s.Backoff || field == &s.AckDeadline) {
		*field = command.Off
		return nil
	}

	if err := parseQueueSetting(field, key, value, most); err != nil {
		return err
	}
	isTime := field == &s.Backoff || field == &s.MaxBackoff || field == &s.AckDeadline
	if isTime && !c.broker.supports(level.RestingJobs) {
		return level.TooLow(level.RestingJobs, settingPrefix+key)
	}
	return nil
}

func parseQueueSetting[N uint32 | int64](into *N, key, value string, most N) error {
	n, err := strconv.ParseUint(value, 10, 64)
	if err != nil || n == 0 || n > uint64(most) {
		return fmt.Errorf("%s%s: want a number from 1 to %d", settingPrefix, key, most)
	}

	*into = N(n)
	return nil
}
