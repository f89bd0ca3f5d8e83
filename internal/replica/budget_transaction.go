package replica

import (
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/step"
)

// The budgets act only between transactions. From level.BoundedTransactions on, these rules bound the
// work within one, where it would otherwise be a product of several limits.
const (
	// longestAtomic bounds the estimated work of an atomic publish: about two million deliveries.
	longestAtomic = 10 * baseBudget
	// longestAlone is the work after which a node without budgets leaves wills and the ends of
	// sessions to the next transaction.
	longestAlone = 8 * baseBudget

	// After evictions have examined mostWasted items in vain, a session or queue gets no further try
	// in that transaction once it has failed, or has passed over more than fewSpared items.
	mostWasted = int(2 * baseBudget / limit.StepPrice)
	fewSpared  = 32
)

// exceedsWork returns the index of the message with which an atomic publish has too many
// recipients, or -1.
func (m *Machine) exceedsWork(messages []*command.Message) int {
	if m.step.Level < level.BoundedTransactions {
		return -1
	}

	var work step.Meter
	recipient := func(price time.Duration) {
		m.step.Meter.Count(1, limit.StepPrice)
		work.Count(1, price+limit.EffectPrice)
	}
	onSession := func(*session, subscriptionOptions) { recipient(limit.RecipientPrice + limit.DeliveryPrice) }
	onBookmark := func(*bookmark, struct{}) { recipient(limit.DeliveryPrice) }
	onQueue := func(*workQueue, struct{}) { recipient(limit.JobPrice) }
	onGroup := func(g *group, _ struct{}) {
		recipient(limit.JobPrice)
		work.Count(len(g.name), limit.BytePrice)
		work.Count(len(g.members), 2*limit.StepPrice) // if all are full
		if m.groups.keyed(g) {
			work.Count(len(g.members)+sortingSteps(len(g.members)), limit.StepPrice)
		}
		if m.groups.movesBacklog(g) && len(g.online) < len(g.members) || g.holder > 0 {
			work.Count(1, g.backlogPrice())
		}
	}

	before := m.Price()
	for k, msg := range messages {
		m.countSearch(msg.Topic)
		m.sessions.filters.Match(msg.Topic, onSession)
		m.groups.filters.Match(msg.Topic, onGroup)
		m.parking.filters.Match(msg.Topic, onBookmark)
		m.work.refusing.Match(msg.Topic, onQueue)
		m.work.dropping.Match(msg.Topic, onQueue)

		if work.Total()+m.Price()-before > longestAtomic {
			return k
		}
	}
	return -1
}

// tooLongAlone reports whether the transaction has reached longestAlone on a node without budgets.
func (m *Machine) tooLongAlone() bool {
	return m.Price() >= longestAlone && m.step.Level >= level.BoundedTransactions && !m.budgets.enforced()
}

// wastedEvictions is what the evictions of the current transaction have examined in vain.
type wastedEvictions struct {
	steps  int
	barred map[any]bool // each *session and *workQueue that gets no further try
}

// noteEviction records a try of a *session or *workQueue, which has examined items that it keeps.
func (m *Machine) noteEviction(of any, steps int, succeeded bool) {
	if succeeded && steps <= fewSpared || m.step.Level < level.BoundedTransactions {
		return
	}

	w := &m.wasted
	if w.steps < mostWasted {
		w.steps += steps
		return
	}
	if w.barred == nil {
		w.barred = map[any]bool{}
	}
	w.barred[of] = true
}

func (m *Machine) mayTryEviction(of any) bool {
	barred := m.wasted.barred
	return barred == nil || !barred[of]
}
