package broker

import (
	"slices"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/broker/quota"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/users"
	"github.com/foxmq/foxmq/internal/util/container"
)

// subscription holds the options with which a client has subscribed to a filter.
type subscription struct {
	id                uint32 // subscription identifier; 0 is none
	qos               byte
	noLocal           bool
	retainAsPublished bool
	order             bool // messages come with their position in the stream
	sender            bool // messages come with their sender
	continued         bool // it is a watch of a resumed session, whose values this connection has not got
	fromHistory       bool // it began in the history
	orderedOnly       bool // see request.isOrderedOnly

	// earlyCount is the value of dispatcher.earlyCount when the subscription began.
	earlyCount uint64
}

// onSubscribe handles SUBSCRIBE. Local subscriptions, which only this node keeps, begin after the
// client's earlier publishes have been applied, so a message that it has just retained comes as a
// retained message. SUBACK is sent when all subscriptions have begun.
func (c *client) onSubscribe(p *mqtt.Subscribe) error {
	c.source.Turn.Spend(filterWork * len(p.Subscriptions))
	if err := c.awaitState(p); err != nil {
		return err
	}
	if wantsReceipt(p) {
		return c.sendReceipt(p)
	}

	for i := range p.Subscriptions {
		p.Subscriptions[i].Filter = c.fromEMQXFilter(p.Subscriptions[i].Filter)
	}
	if c.bridge {
		forBridge(p.Subscriptions)
	}

	r := &request{
		client:   c,
		packetID: p.PacketID,
		codes:    make([]mqtt.ReasonCode, len(p.Subscriptions)),
		order:    wantsOrder(p),
		queues:   c.broker.supports(level.Queues),
		size:     len(p.UserProperties),
	}
	r.noteFilters(p)
	r.noteResync(p)

	for i := range p.Subscriptions {
		s := &p.Subscriptions[i]
		r.size += len(s.Filter) + entryOverhead
		code, err := r.check(p, s)
		if err == nil && c.handshake.secondary {
			code = r.checkSecondary(s, code)
		}
		if err == nil && !code.Failed() {
			code, err = c.applySubscribeHook(s)
		}
		if err == nil && !code.Failed() {
			code, err = r.checkTrust(s)
		}
		if err != nil {
			return err
		}
		r.codes[i] = code
		if code == mqtt.NotAuthorized {
			r.ignoreDenied(p, i)
		}
	}

	// The user properties may refuse subscriptions that were granted so far.
	r.sender = r.switchedOn(p, senderProperty, level.Senders)
	if r.sender {
		c.wantsSenders.Store(true)
	}
	r.wantResync(p)
	r.wantHistory(p)
	if err := r.wantSnapshots(p); err != nil {
		return err
	}
	r.checkMemory(p)
	r.wantClaims(p)

	// Each granted subscription is kept either by this node or by the state machine.
	for i, code := range r.codes {
		if code.Failed() {
			continue
		}
		s := &p.Subscriptions[i]
		ordered := r.classify(i, s.Filter)
		if ordered {
			r.addPending(s, p.SubscriptionID)
			c.endedClaims().take(s.Filter)
		}
	}
	if r.order && len(r.ordered) > 0 {
		if err := c.refuseWithoutPositions(r, p); err != nil {
			return err
		}
	}
	r.warnOfSubscriptions(p)

	if len(r.local) > 0 && r.snapshots == nil {
		if err := c.publisher.awaitAll(); err != nil {
			return err
		}
	}

	steps := requestSteps{
		filter:     func(i int) string { return p.Subscriptions[i].Filter },
		local:      func(indexes []int, index uint64) { c.broker.subscribe(r, p, indexes, index) },
		replicated: func(indexes []int) command.Command { return r.subscribeCommand(p, indexes) },
	}
	if err := c.perform(r, steps); err != nil {
		return err
	}
	r.storeWatches(p, steps)
	return nil
}

// subscribeCommand returns the command for the packet's subscriptions at the given indexes.
func (r *request) subscribeCommand(p *mqtt.Subscribe, indexes []int) *command.Subscribe {
	cmd := &command.Subscribe{Connection: r.client.number, ID: p.SubscriptionID, From: r.from, Lease: r.lease}
	for _, i := range indexes {
		s := &p.Subscriptions[i]
		cmd.Subscriptions = append(cmd.Subscriptions, r.toReplica(s))
		if r.joins(s.Filter) && r.from == nil && cmd.Queues == nil {
			cmd.Queues = r.termsFor(p, indexes)
		}
	}
	return cmd
}

// toReplica converts a subscription for the state machine.
func (r *request) toReplica(s *mqtt.Subscription) command.Subscription {
	return command.Subscription{
		Filter:            s.Filter,
		QoS:               s.QoS,
		NoLocal:           s.NoLocal,
		RetainAsPublished: s.RetainAsPublished,
		RetainHandling:    s.RetainHandling,
		Order:             r.order,
		Sender:            r.sender,
		Snapshot:          r.snapshots != nil && !topic.IsNotice(s.Filter) && r.client.broker.supports(level.Unordered),
	}
}

// check checks a subscription and the permission for it. It returns the reason code for SUBACK,
// which on success is the granted QoS. If the subscription has only a work queue's name, it adds
// the queue's filter.
func (r *request) check(p *mqtt.Subscribe, s *mqtt.Subscription) (mqtt.ReasonCode, error) {
	c := r.client
	if !r.queues && isReserved(s.Filter) {
		c.warnReserved(s.Filter)
	}
	if code, decided := r.checkNotice(s); decided {
		return code, nil
	}
	if err := c.checkExclusive(s); err != nil {
		return r.refusal(mqtt.ImplementationSpecificError, err), nil
	}

	group, filter, valid := topic.Parse(s.Filter)
	permitted := c.maySubscribe
	if r.joins(s.Filter) {
		r.readTerms(p)
		if r.badTerms != nil {
			return r.refuseQueue(s, mqtt.ImplementationSpecificError, r.badTerms), nil
		}
		exists, err := r.complete(s)
		if err != nil {
			return r.refuseQueue(s, mqtt.TopicFilterInvalid, err), nil
		}
		_, filter, valid = topic.ParseQueue(s.Filter)
		permitted = func(queue string, qos byte) bool { return c.mayJoin(queue, qos, exists) }
		if !exists && valid {
			r.explainMissingQueue(s)
		}
	}

	switch {
	case !valid || len(s.Filter) > c.broker.limits.Load().MaxTopicLength || !c.broker.topicWithinLimits(filter):
		c.broker.counters.RefusedFilters.Add(1)
		return mqtt.TopicFilterInvalid, nil
	case group != "" && s.NoLocal: // [MQTT-3.8.3-4]
		return 0, cause.Protocol.Err("No Local is not allowed on a shared subscription")
	case !permitted(s.Filter, s.QoS):
		c.broker.counters.DeniedSubscriptions.Add(1)
		c.logRefusal("subscription denied, the topic is not permitted", zap.String("filter", s.Filter))
		return mqtt.NotAuthorized, nil
	}
	return mqtt.ReasonCode(s.QoS), nil
}

// maySubscribe reports whether the client may subscribe to a valid filter at the QoS. If it may
// read only some of the matching topics, the subscription is granted, and only messages on those
// topics are delivered. Members of a shared subscription must be allowed to read all matching
// topics, or the group would lose messages.
func (c *client) maySubscribe(filter string, qos byte) bool {
	v := c.decide(&users.Question{Subscribe: true, Topic: filter, QoS: qos, Plain: true})
	if v.Partly {
		c.checkDeliveries.Store(true)
	}
	return v.May
}

func (r *request) subscription(s *mqtt.Subscription, id uint32) subscription {
	return subscription{
		id:                id,
		qos:               s.QoS,
		noLocal:           s.NoLocal,
		retainAsPublished: s.RetainAsPublished,
		order:             r.order,
		sender:            r.sender,
		orderedOnly:       r.isOrderedOnly(),
	}
}

// subscribe makes local subscriptions for the packet's filters at the given indexes. The last
// argument, index, is the current position in the ordered stream.
func (d *dispatcher) subscribe(r *request, p *mqtt.Subscribe, indexes []int, index uint64) {
	c := r.client
	replay := &replay{index: index}
	for _, i := range indexes {
		if d.subscribeHistory(r, p, i) {
			continue
		}

		s := &p.Subscriptions[i]
		fresh, ok := d.add(c, s.Filter, r.subscription(s, p.SubscriptionID))
		if !ok {
			d.broker.counters.RefusedFilters.Add(1)
			r.codes[i] = mqtt.QuotaExceeded
			continue
		}
		r.indexChanged(s.Filter)

		switch {
		case s.RetainHandling == 2 || s.RetainHandling == 1 && !fresh: // no retained messages are wanted
		case isWatch(s.Filter):
			r.replays = append(r.replays, d.replayWatch(c, s.Filter, index))
		default:
			replay.add(s.Filter, c.routes.subscriptions[s.Filter])
			d.replaySystem(c, s.Filter, c.routes.subscriptions[s.Filter])
			if passed := d.replayPassed(c, s.Filter, c.routes.subscriptions[s.Filter]); passed != nil {
				r.replays = append(r.replays, passed)
			}
		}
	}

	if len(replay.rest) > 0 {
		r.replays = append(r.replays, replay)
	}
	if slices.Contains(indexes, r.local[len(r.local)-1]) { // the last chunk
		r.recheckSecondary()
	}
}

// add makes or replaces a subscription [MQTT-3.8.4-3]. It fails if the client, or its user, has
// too many, or the node has no memory.
func (d *dispatcher) add(c *client, filter string, made subscription) (fresh, ok bool) {
	old, known := c.routes.subscriptions[filter]
	made.earlyCount = old.earlyCount
	made.fromHistory = made.fromHistory || old.fromHistory
	if !known {
		if len(c.routes.subscriptions) >= d.broker.limits.Load().MaxSubscriptions {
			return false, false
		}
		if c.lacksSpareMemory() {
			c.recordMemoryRefusal()
			return false, false
		}
		taken := c.account().Take(quota.PoolSubscriptionBytes, limit.SubscriptionCost(filter))
		if !taken {
			c.recordShareRefusal(quota.PoolSubscriptionBytes)
			return false, false
		}
		made.earlyCount = d.earlyCount
	}

	d.route(c, filter, made)
	return !known || old.continued, true
}

// route enters a subscription that has been charged into the client's table and the trie.
func (d *dispatcher) route(c *client, filter string, made subscription) {
	if c.routes.subscriptions == nil {
		c.routes.subscriptions = map[string]subscription{}
	}
	c.routes.subscriptions[filter] = made
	d.trieFor(filter).Subscribe(filter, c, made)
}

// onUnsubscribe handles UNSUBSCRIBE. After UNSUBACK nothing is queued for the filters any
// more [MQTT-3.10.4-2].
func (c *client) onUnsubscribe(p *mqtt.Unsubscribe) error {
	c.source.Turn.Spend(filterWork * len(p.Filters))
	r := &request{
		client:        c,
		packetID:      p.PacketID,
		codes:         make([]mqtt.ReasonCode, len(p.Filters)),
		isUnsubscribe: true,
		queues:        c.broker.supports(level.Queues),
		size:          len(p.UserProperties),
	}

	for i, sent := range p.Filters {
		filter := c.fromEMQXFilter(sent)
		r.size += len(sent) + entryOverhead
		if _, _, valid := topic.Parse(filter); !valid {
			r.codes[i] = mqtt.TopicFilterInvalid
			continue
		}

		var err error
		p.Filters[i], err = c.rewrittenFilter(filter)
		if err != nil {
			return err
		}
		ordered := r.classify(i, p.Filters[i])
		r.endResync(filter, p.Filters[i])

		// A persistent session stores its watches, and may have subscribed before the filter was
		// translated. Remove that subscription too.
		if c.persistent && (filter != sent || !ordered) {
			sent, err = c.rewrittenFilter(sent)
			if err != nil {
				return err
			}
			r.ordered = append(r.ordered, len(p.Filters))
			r.addedFor = append(r.addedFor, i)
			p.Filters = append(p.Filters, sent)
			r.codes = append(r.codes, mqtt.Success)
		}
	}

	if c.resumed != nil {
		for _, filter := range p.Filters {
			c.outbox.unsubscribing(filter)
			c.resumed.ended.take(filter)
		}
	}

	unsent, held := r.holdUnsent(p.Filters)
	filterAt := func(i int) string { return p.Filters[i] }
	return c.perform(r, requestSteps{
		filter: filterAt,
		local:  func(indexes []int, _ uint64) { c.broker.unsubscribe(r, p, indexes) },
		replicated: func(indexes []int) command.Command {
			filters := container.Map(indexes, filterAt)
			return &command.Unsubscribe{Connection: c.number, Filters: filters, HasUnsent: held, Unsent: unsent}
		},
	})
}

// unsubscribe removes local subscriptions.
func (d *dispatcher) unsubscribe(r *request, p *mqtt.Unsubscribe, indexes []int) {
	routes := &r.client.routes
	for _, i := range indexes {
		filter := p.Filters[i]
		_, live := routes.subscriptions[filter]
		switch {
		case live:
			d.drop(r.client, filter)
			r.indexChanged(filter)
		case routes.reading.Find(filter) >= 0:
			routes.reading = routes.reading.Without(filter)
		default:
			r.codes[i] = mqtt.NoSubscriptionExisted
		}
	}
}

func (d *dispatcher) drop(c *client, filter string) {
	d.trieFor(filter).Unsubscribe(filter, c)
	delete(c.routes.subscriptions, filter)
	c.account().Charge(quota.PoolSubscriptionBytes, -limit.SubscriptionCost(filter))
}

func (b *Broker) removeClient(c *client) {
	for more := true; more; {
		err := b.config.State.Do(func(*replica.Machine) { more = b.removeChunk(c) })
		if err != nil {
			return // the node has stopped
		}
	}
}

// removeChunk removes the client and one chunk of its subscriptions, and reports whether more
// subscriptions remain.
func (d *dispatcher) removeChunk(c *client) (more bool) {
	if d.byID[c.id] == c {
		delete(d.byID, c.id)
	}
	delete(d.takers, c)
	delete(d.returns, c)
	d.forgetEarlySession(c)

	var chunk filterChunk
	for filter := range c.routes.subscriptions {
		if !chunk.add(filter) {
			return true
		}
		d.drop(c, filter)
	}

	for _, k := range c.claims() {
		d.forgetClaim(c, k)
	}
	return false
}

// filterWork is the cost of handling one topic filter, in the units of netio.TurnWork. When a
// client has used up that budget, the broker serves other clients first.
const filterWork = 128
