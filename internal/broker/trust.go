package broker

import (
	"strings"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/listener/cause"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/users"
)

// The state machine's gate enforces trust.toml. The broker asks the gate's own functions before it
// submits a command, so that the client learns what is missing, and keeps its connection. It asks
// last, after permissions and hooks, since the gate sees what the hooks have made of a request.

// allowedTopic is the last topic that the rules have allowed to a publisher. Most clients repeat it.
type allowedTopic struct {
	name  string
	index uint64 // at which those rules took effect
}

// maxAllowedTopic is the length of the longest topic that a publisher remembers.
const maxAllowedTopic = 256

// checkTrust is client.checkTrust for pub.publish, and saves the matching of a repeated topic.
func (pub *publisher) checkTrust() *forbidden {
	t := pub.client.broker.config.Trust()
	if !t.Enforced() {
		return nil
	}

	p := &pub.publish
	this := allowedTopic{p.Message.Topic, t.Index()}
	topicDecides := p.Instructions == nil && !strings.HasPrefix(this.name, "$")
	if topicDecides && pub.allowed != nil && *pub.allowed == this {
		return nil
	}

	why := pub.client.checkTrust(p)
	if why == nil && topicDecides && len(this.name) <= maxAllowedTopic {
		if pub.allowed == nil {
			pub.allowed = &allowedTopic{}
		}
		*pub.allowed = this
	}
	return why
}

// checkTrust returns why trust.toml forbids a publish, or nil.
func (c *client) checkTrust(p *command.Publish) *forbidden {
	t := c.broker.config.Trust()
	if !t.Enforced() {
		return nil
	}

	node, user := c.broker.config.Node(), c.submittedUser()
	verdict := t.MayPublish(node, user, c.id, p)
	if verdict == trust.Allowed {
		return nil
	}

	// The verdict does not say which part of an atomic publish it is about.
	name := p.Message.Topic
	if p.Instructions != nil {
		for _, part := range p.Instructions.More {
			if t.MayPublish(node, user, c.id, &command.Publish{Message: part}) != trust.Allowed {
				name = part.Topic
				break
			}
		}
	}
	return c.explainVerdict(t, verdict, name)
}

// wouldBeForbidden predicts checkTrust for one message of a publish, before any hook.
func (c *client) wouldBeForbidden(in *instructed, m *command.Message) bool {
	if !c.broker.config.Trust().Enforced() {
		return false
	}

	p := &command.Publish{Message: *m}
	p.Message.Direct = c.broker.isDirect(m.Topic)
	if in != nil && (in.Atomic == nil || len(in.Atomic.Messages) == 1) { // only then can it be a bid
		p.Instructions = in.instructions()
	}
	return c.checkTrust(p) != nil
}

// refuseForbidden refuses a publish in the same ways as one that is not permitted.
func (pub *publisher) refuseForbidden(token effect.Token, why *forbidden) error {
	c := pub.client
	if c.hasOutdatedRole() {
		c.closeForbidden()
		return errClosing // the program sends the message again, in its new role
	}

	c.broker.counters.DeniedPublishes.Add(1)
	c.logRefusal("publish denied by trust.toml", zap.String("reason", why.reason))
	c.recordForbidden(why)

	// Only the answer to a publish with instructions has room for a reason.
	f := pub.tracked(&token)
	if f.instructed == nil {
		f.instructed = &instructed{}
	}
	f.instructed.verdict.reason = why.reason
	f.instructed.verdict.right = why.right
	return pub.deny(token, cause.TrustPublish, mqtt.NotAuthorized)
}

// checkTrust returns the reason code for a subscription that permissions and hooks have granted.
func (r *request) checkTrust(s *mqtt.Subscription) (mqtt.ReasonCode, error) {
	c := r.client
	why := r.forbids(s.Filter)
	if why == nil {
		return mqtt.ReasonCode(s.QoS), nil
	}
	if c.hasOutdatedRole() {
		c.closeForbidden()
		return 0, errClosing
	}

	c.broker.counters.DeniedSubscriptions.Add(1)
	c.logRefusal("subscription denied by trust.toml", zap.String("reason", why.reason))
	c.recordForbidden(why)
	r.explanation = why.explanation()
	return mqtt.NotAuthorized, nil
}

// forbids returns why trust.toml forbids a subscription, or nil.
func (r *request) forbids(filter string) *forbidden {
	c := r.client
	t := c.broker.config.Trust()
	if !t.Enforced() {
		return nil
	}

	node, user := c.broker.config.Node(), c.submittedUser()
	if verdict := t.MayTake(node, user, c.id, filter); verdict != trust.Allowed {
		return c.explainVerdict(t, verdict, trust.Taken(filter))
	}
	if !r.joins(filter) || t.MayCreateQueue(node, user, c.id) {
		return nil
	}

	name := strings.TrimPrefix(trust.Taken(filter), topic.QueuePrefix)
	if r.findQueue(name) {
		return nil
	}
	return c.explainMissingQueue(t, name)
}

// findQueue reports whether a work queue exists, even if another node has only just created it.
func (r *request) findQueue(name string) bool {
	exists := func(m *replica.Machine) bool {
		_, found := m.ViewWorkQueue(name)
		return found
	}

	r.client.source.Pause()
	defer r.client.source.TakeTurn() // the hook for the next filter may run only in a turn

	found := r.client.broker.ask(exists)
	if !found && !r.caughtUp && !r.client.broker.config.State.Stalled() {
		r.catchUp()
		found = r.client.broker.ask(exists)
	}
	return found
}

// takeVerdict returns what trust.toml says about a subscription that the client's session has.
func (c *client) takeVerdict(filter string) trust.Verdict {
	config := &c.broker.config
	return config.Trust().MayTake(config.Node(), c.submittedUser(), c.id, filter)
}

// mayUseNode implements Serves.
func (c *client) mayUseNode(node int) bool {
	return c.broker.config.Trust().MayServe(node, c.submittedUser(), c.id) == trust.Allowed
}

// mayDropWill reports whether the gate lets this node drop a will.
func (b *Broker) mayDropWill(w replica.CheckedWill) bool {
	t, node := b.config.Trust(), b.config.Node()
	return t.IsAdministrator(node) || t.MayServe(node, users.Normal(w.Owner), w.ClientID) == trust.Allowed
}
