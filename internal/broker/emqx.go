package broker

import (
	"encoding/json"
	"errors"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
)

// With Config.EMQXTopics, the topics that have a special meaning in EMQX are translated into our
// own (docs/reference/topics.md).
const (
	emqxDelayed   = topic.EMQXDelayed
	emqxExclusive = topic.EMQXExclusive
	emqxEvents    = topic.EMQXEvents
)

var errExclusiveNoLocal = errors.New("$exclusive/ does not support No Local")

// speaksEMQX reports whether a topic or filter of EMQX's kind is translated. If not, the first use
// of the prefix is logged.
func (c *client) speaksEMQX(prefix string) bool {
	b := c.broker
	if c.program != nil || b.config.EMQXTopics {
		return c.program == nil
	}
	if _, logged := b.emqxLogged.LoadOrStore(prefix, true); !logged {
		c.logTo(b.config.Log, zap.WarnLevel, "a client uses a topic that has another meaning in EMQX",
			zap.String("prefix", prefix),
			zap.String("hint", "--emqx-topics gives it that meaning"))
	}
	return false
}

// fromEMQXTopic turns $delayed/NUMBER/TOPIC into $foxmq/delay/SECONDS/TOPIC.
func (c *client) fromEMQXTopic(name string) string {
	if !strings.HasPrefix(name, emqxDelayed) || !c.speaksEMQX(emqxDelayed) {
		return name
	}
	return topic.FromEMQXName(name, time.Now())
}

// fromEMQXFilter turns $queue/FILTER and $exclusive/FILTER into shared subscriptions.
func (c *client) fromEMQXFilter(filter string) string {
	_, queued, _ := topic.ParseQueue(filter)
	switch {
	case strings.HasPrefix(filter, emqxExclusive) && c.speaksEMQX(emqxExclusive):
		return topic.FromEMQXFilter(filter)
	case topic.IsQueue(filter) && (c.broker.config.EMQXTopics || queued == "#") && c.speaksEMQX(topic.QueuePrefix):
		// Without the flag only $queue/NAME/# is logged, which is rarely meant as a queue of
		// all topics.
		return topic.FromEMQXFilter(filter)
	case strings.HasPrefix(filter, emqxEvents):
		c.speaksEMQX(emqxEvents)
	}
	return filter
}

// checkExclusive returns why a subscription cannot be exclusive, if it wants to be.
func (c *client) checkExclusive(s *mqtt.Subscription) error {
	switch {
	case !c.broker.config.EMQXTopics || !strings.HasPrefix(s.Filter, topic.ExclusivePrefix):
	case !c.broker.supports(level.ExclusiveFilters):
		return level.TooLow(level.ExclusiveFilters, emqxExclusive)
	case s.NoLocal:
		return errExclusiveNoLocal
	}
	return nil
}

// emqxEvent is the payload of an event. It has those of EMQX's fields that all nodes know; times
// are in milliseconds since 1970.
type emqxEvent struct {
	ClientID       string `json:"clientid"`
	User           string `json:"username"`
	Protocol       string `json:"protocol"`
	Time           int64  `json:"ts"`
	ConnectedAt    int64  `json:"connected_at,omitempty"`
	DisconnectedAt int64  `json:"disconnected_at,omitempty"`
	Reason         string `json:"reason,omitempty"`
}

var emqxReasons = map[effect.Kind]string{
	effect.Superseded: "takenover",
	effect.Dismissed:  "kicked",
	effect.Ended:      "closed",
}

// publishEvents tells this node's subscribers about the connections that a transaction has begun or
// ended, on any node.
func (d *dispatcher) publishEvents(r *effect.Result) {
	for i := range r.Effects {
		e := &r.Effects[i]
		reason, ended := emqxReasons[e.Kind]
		if !ended && e.Kind != effect.Connected || strings.HasPrefix(e.ClientID, programIDs) {
			continue
		}
		at := time.Duration(r.Time + r.Gaps).Milliseconds()
		kind := "/connected"
		event := emqxEvent{ClientID: e.ClientID, User: e.User, Protocol: "mqtt", Time: at, ConnectedAt: at}
		if ended {
			kind = "/disconnected"
			event.ConnectedAt = 0
			event.DisconnectedAt = at
			event.Reason = reason
		}
		name := emqxEvents + "foxmq@" + decimal(e.Conn.Node) + "/clients/" + topic.Escape(e.ClientID) + kind
		if topic.ValidName(name) && d.matchSystem(d.machine, name) {
			payload, _ := json.Marshal(event) // cannot fail for this type
			d.deliverToHits(&command.Message{Topic: name, Payload: payload}, position{}, d.now)
		}
	}
}
