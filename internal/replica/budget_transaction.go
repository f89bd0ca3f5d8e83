package replica

import (
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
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
	mostWasted = int(2 * baseBudget / stepPrice)
	fewSpared  = 32
)

// exceedsWork returns the index of the message with which an atomic publish has too many
// recipients, or -1.
func (m *Machine) exceedsWork(messages []*Message) int {
	if m.level < level.BoundedTransactions {
		return -1
	}

	var work meter
	recipient := func(price time.Duration) {
		m.meter.count(1, stepPrice)
		work.count(1, price+effectPrice)
	}
	onSession := func(*session, subscriptionOptions) { recipient(recipientPrice + deliveryPrice) }
	onBookmark := func(*bookmark, struct{}) { recipient(deliveryPrice) }
	onQueue := func(*workQueue, struct{}) { recipient(jobPrice) }
	onGroup := func(g *group, _ struct{}) {
		recipient(jobPrice)
		work.count(len(g.name), bytePrice)
		work.count(len(g.members), 2*stepPrice) // if all are full
		if m.keyed(g) {
			work.count(len(g.members)+sortingSteps(len(g.members)), stepPrice)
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

		if work.unbilled+m.Price()-before > longestAtomic {
			return k
		}
	}
	return -1
}

// tooLongAlone reports whether the transaction has reached longestAlone on a node without budgets.
func (m *Machine) tooLongAlone() bool {
	return m.Price() >= longestAlone && m.level >= level.BoundedTransactions && !m.hasBudgets()
}

// wastedEvictions is what the evictions of the current transaction have examined in vain.
type wastedEvictions struct {
	steps  int
	barred map[any]bool // each *session and *workQueue that gets no further try
}

// noteEviction records a try of a *session or *workQueue, which has examined items that it keeps.
func (m *Machine) noteEviction(of any, steps int, succeeded bool) {
	if succeeded && steps <= fewSpared || m.level < level.BoundedTransactions {
		return
	}

	w := &m.meter.wasted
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
	barred := m.meter.wasted.barred
	return barred == nil || !barred[of]
}
