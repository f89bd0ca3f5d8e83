package replica

import (
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// From level.KeptNotices on, a persistent session keeps the filters of its watches and claims as
// ordinary subscriptions. They tell the node that resumes the session which watches to continue, and
// which claims have ended. Nobody can publish on the topics of notices, but a filter such as
// $foxmq/presence/# also matches its parent topic.

// KeptSubscription is a subscription of a persistent session, with its subscription identifier.
type KeptSubscription struct {
	Subscription
	ID uint32
}

// keepClaimNames stores the filters of the granted claims in a Subscribe, as far as there is room.
func (m *Machine) keepClaimNames(s *session, c *Subscribe, codes []mqtt.ReasonCode) {
	if !s.persistent || m.level < level.KeptNotices {
		return
	}

	for i := range c.Subscriptions {
		want := &c.Subscriptions[i]
		if !c.claims(want.Filter) || codes[i].Failed() {
			continue
		}
		if s.subscriptions[want.Filter] != nil || m.maySubscribe(s, want.Filter) {
			m.setSubscription(s, want.Filter, want.options(c.ID))
		}
	}
}

// keptNotices returns the session's subscriptions to notices, sorted by filter.
func (m *Machine) keptNotices(s *session) (kept []KeptSubscription) {
	if m.level < level.KeptNotices {
		return nil
	}

	for filter, stored := range s.subscriptions {
		if topic.IsNotice(filter) {
			kept = append(kept, KeptSubscription{stored.view(), stored.id})
		}
	}
	slices.SortFunc(kept, func(a, b KeptSubscription) int { return strings.Compare(a.Filter, b.Filter) })
	return kept
}

// ForgetClaims removes the filters of ended claims from a session, once its client has been told.
// Unlike Unsubscribe, it leaves alone a claim that the client has made anew in the meantime.
type ForgetClaims struct{ Connection uint64 }

func (c *ForgetClaims) connection() uint64 { return c.Connection }

// Append implements Command.
func (c *ForgetClaims) Append(dst []byte) []byte {
	return appendHead(dst, kindForgetClaims, c.Connection)
}

func (d *decoder) forgetClaims() *ForgetClaims {
	d.require(level.KeptNotices)
	return &ForgetClaims{Connection: d.connection()}
}

func (m *Machine) forgetClaims(s *session) Outcome {
	m.meter.count(len(s.subscriptions), recipientPrice)

	c := m.claimantFor(s)
	for _, kept := range m.keptNotices(s) {
		m.meter.countFilter(kept.Filter)

		name, isClaim := strings.CutPrefix(kept.Filter, topic.ClaimPrefix)
		if isClaim && c.tickets[name] == nil {
			m.removeSubscription(s, kept.Filter)
		}
	}
	return Applied
}
