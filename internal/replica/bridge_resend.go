package replica

import (
	"strings"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// ResendPrefix and a bridge's name form the topic on which a message that the bridge could not send
// is published again. Only that bridge reads the topic.
const ResendPrefix = topic.ProgramPrefix + "resend/"

// Resend retries a message that a bridge could not pass on: it atomically removes the retained copy
// at RefusedTopics(Name) + ID and publishes Message. It is an operator's command. The outcome is
// Repeated if the copy is gone, and Full or Refused as for a Publish.
type Resend struct {
	Name, ID string
	// A message for the remote system has the topic ResendPrefix + Name; the outcome is then
	// Unknown if the bridge does not send messages. The topic of a message from the remote system
	// must not begin with $.
	Message Message
}

// Append implements Command.
func (c *Resend) Append(dst []byte) []byte {
	dst = append(dst, kindResend)
	dst = appendString(dst, c.Name)
	dst = appendString(dst, c.ID)
	return c.Message.append(dst)
}

func (c *Resend) outgoing() bool { return c.Message.Topic == ResendPrefix+c.Name }

func (d *decoder) resend() *Resend {
	d.require(level.BridgeResends)

	const longestID = 256
	c := &Resend{
		Name: d.bridgeName(),
		ID:   string(d.Block(longestID)),
	}
	d.message(&c.Message)

	if strings.HasPrefix(c.Message.Topic, "$") && (!c.outgoing() || c.Message.Retain) {
		d.Fail("reserved topic")
	}
	return c
}

func (c *Resend) apply(m *Machine, res *Result) Outcome {
	kept, _ := m.retained.topics.Get(RefusedTopics(c.Name) + c.ID)
	from := &session{client: BridgeClient(c.Name), account: m.accounts.pin(Holder{BridgeHolder, c.Name})}
	defer m.accounts.unpin(from.account)
	from.conn = Conn{Node: res.Node, Incarnation: res.Header.Incarnation}
	switch b := m.bridges.byName[c.Name]; {
	case kept == nil:
		return Repeated
	case !c.outgoing():
		if outcome := m.publish(from, &Publish{Message: c.Message}, res); outcome != Applied {
			return outcome
		}
	case b == nil || !b.Sends:
		return Unknown
	default: // only the history gets the message, and the bridge reads it from there
		m.addPublishEffect(Deliver, from, &c.Message, res)
		m.messages++
	}
	m.retained.remove(kept)
	return Applied
}
