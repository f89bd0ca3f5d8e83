package broker

import (
	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
)

// hasQueues reports whether the state machine's level supports $to/ and $queue/ (docs/queues.md).
func (b *Broker) hasQueues() bool {
	return b.config.Level != nil && b.config.Level() >= level.Queues
}

// isDirect returns the value of Message.Direct for a topic. Call it before mayPublish: if the level rises in between, the message must
// not become direct with the permission for an ordinary one.
func (b *Broker) isDirect(name string) bool { return topic.IsDirect(name) && b.hasQueues() }

func isReserved(s string) bool { return topic.IsDirect(s) || topic.IsQueue(s) }

// warnReserved logs that the client uses a topic or filter whose meaning will change.
func (c *client) warnReserved(s string) {
	c.logTo(c.broker.refusals, zap.WarnLevel, "topics below $to/ and $queue/ change their meaning at machine level 6; see docs/queues.md",
		zap.String("topic", s))
}

// takesName reports whether messages may be published to the topic, regardless of permissions. A message that clears a retained
// one may use a reserved topic, since the retained one may date from before the topic was reserved.
func (c *client) takesName(name string, clears bool) bool {
	switch {
	case !isReserved(name):
	case !c.broker.hasQueues():
		c.warnReserved(name)
	case clears:
	case topic.IsQueue(name):
		c.tellRefusal("publish refused: to fill a queue, publish to a topic that its filter matches", zap.String("topic", name))
		return false
	case topic.Recipient(name) == "":
		c.tellRefusal("publish refused: want $to/<client id>, with / + # % written as %2F %2B %23 %25", zap.String("topic", name))
		return false
	}
	return c.broker.takesTopic(name)
}

// ownEffect returns the index of the first effect that the publish itself has caused. Earlier effects come from timers, such as
// those of wills.
func ownEffect(r *replica.Result) int {
	for i := len(r.Effects) - 1; i >= 0 && r.Outcome == replica.Applied; i-- {
		if kind := r.Effects[i].Kind; kind == replica.Deliver || kind == replica.Direct || kind == replica.Undeliverable {
			return i
		}
	}
	return len(r.Effects)
}

// acceptance returns the reason code for a publish that was applied or repeated.
func acceptance(r *replica.Result) mqtt.ReasonCode {
	if own := withoutJobs(r.Effects); len(own) > 0 && own[len(own)-1].Kind == replica.Undeliverable && r.Outcome == replica.Applied {
		return mqtt.NoMatchingSubscribers
	}
	return mqtt.Success
}
