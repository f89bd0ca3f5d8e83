package broker

import (
	"fmt"
	"slices"
	"strings"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/users"
)

// TopicSettings returns the settings that change what topics mean on this node.
func (b *Broker) TopicSettings() topic.Settings {
	c := &b.config
	return topic.Settings{
		EMQX:         c.EMQXTopics,
		Sparkplug:    c.Sparkplug,
		NoStatistics: c.SysInterval == 0,
		Mosquitto:    c.MosquittoStatistics,
	}
}

// WarnOfQueue logs a warning if the filter that an operator has given a queue can get no message.
func (b *Broker) WarnOfQueue(name, filter string) {
	if why := topic.NoEffect(filter, topic.Stream, b.TopicSettings()); why != "" {
		b.refusals.Warn("queue's filter has no effect: "+why, zap.String("queue", name), zap.String("filter", filter))
	}
}

// warnOfRules logs those rules without effect that a user source or a hook has given the client.
func (c *client) warnOfRules(g *Grant) {
	for _, rule := range users.FindIneffective(g.Rules, c.broker.TopicSettings()) {
		c.warnOfFilter(rule.LogLine(), rule.Filter)
	}
}

// warnOfSubscriptions reports the granted subscriptions that cannot do what they are made for: all
// in the log, and the first in SUBACK, unless that could be taken for the reason of a refusal.
func (r *request) warnOfSubscriptions(p *mqtt.Subscribe) {
	allGranted := !slices.ContainsFunc(r.codes, mqtt.ReasonCode.Failed)
	for i, s := range p.Subscriptions {
		if r.codes[i].Failed() {
			continue
		}
		warning := r.warning(s.Filter)
		if warning == "" {
			continue
		}

		c := r.client
		logged := c.program == nil && !c.broker.config.EMQXTopics && strings.HasPrefix(s.Filter, emqxEvents)
		if !logged { // by speaksEMQX
			c.warnOfFilter("subscription "+warning, s.Filter)
		}
		if allGranted && r.explanation.reason == "" {
			r.explanation.reason = fmt.Sprintf("%#.200q %s", s.Filter, warning)
		}
	}
}

// warning returns what is wrong with a valid subscription, as the rest of a sentence about it, or "".
func (r *request) warning(subscribed string) string {
	if subscribed[0] != '$' { // most subscriptions
		return ""
	}
	if why := r.noEffect(subscribed); why != "" {
		return "has no effect: " + why
	}
	if why := r.takesTurns(subscribed); why != "" {
		return "takes turns: " + why
	}
	return ""
}

// takesTurns returns why a subscription does not keep a publisher or topic with one subscriber,
// although its name seems to ask for that. Otherwise it returns "".
func (r *request) takesTurns(subscribed string) string {
	name, _, _ := topic.Parse(subscribed)
	if r.joins(subscribed) {
		name, _, _ = topic.ParseQueue(subscribed)
	}

	switch {
	case !topic.ResemblesSpread(name):
		return ""
	case topic.SpreadOf(subscribed) == topic.InTurns:
		return "write " + topic.ByClientPrefix + "GROUP/ or " + topic.ByTopicPrefix + "GROUP/"
	case !r.client.broker.supports(level.KeyedGroups):
		return fmt.Sprintf("foxmq-by-client and foxmq-by-topic need machine level %d", level.KeyedGroups)
	}
	return ""
}

// noEffect returns why a valid subscription can get no message, or "".
func (r *request) noEffect(subscribed string) string {
	_, filter, _ := topic.Parse(subscribed)
	if r.joins(subscribed) {
		_, filter, _ = topic.ParseQueue(subscribed)
	}

	settings := r.client.broker.TopicSettings()
	switch {
	case !r.queues && isReserved(filter): // an ordinary topic at this level
		return ""
	case filter != subscribed:
		return topic.NoEffect(filter, topic.Stream, settings)
	case topic.Recipient(filter) == r.client.id: // some libraries drop messages that match no subscription
		return ""
	}
	return topic.NoEffect(filter, topic.Subscription, settings)
}

func (c *client) warnOfFilter(message, filter string) {
	if c.broker.ineffective.Allow(message + filter) {
		c.logTo(c.broker.config.Log, zap.WarnLevel, message, zap.String("filter", filter))
	}
}
