package replica

import (
	"cmp"
	"slices"
	"sort"
	"strings"

	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
)

// New rules apply to commands at once. What sessions hold already is reviewed in two passes, oldest
// session first. A million sessions are too much for one transaction, so the review works in slices,
// and pauses between them on the running clock. No node's commands can use up that time.

// reviewSlice is the counted work after which the review pauses, for as long as it has worked.
const reviewSlice = baseBudget / 10

// reviewPass says what the review is doing. The numeric values are stored on disk.
type reviewPass uint8

const (
	noReview reviewPass = iota
	// This comes first, so that the messages of an ended connection go to no forbidden worker.
	droppingRights
	endingConnections
	reviewPasses
)

// review is the progress of a review.
type review struct {
	pass     reviewPass
	after    uint64 // the pass has finished the subjects up to this index
	resumeAt int64  // on the running clock

	// The subjects by index, or nil if they are not listed yet. After a Load the list lacks those that
	// have ended, so they must count no work.
	subjects []subject
}

// subject is a session or a visitor that is older than the rules.
type subject struct {
	index   uint64 // of the CONNECT that created it
	session *session
	visitor *visitor
}

// due returns when the review goes on, or noDeadline.
func (r *review) due() int64 {
	if r.pass == noReview {
		return noDeadline
	}
	return r.resumeAt
}

// ReviewsSessions reports whether sessions may still hold something that new rules forbid.
func (m *Machine) ReviewsSessions() bool { return m.trust.review.pass != noReview }

// awaitsReview reports whether the will of a session or visitor has yet to be judged by new rules.
func (m *Machine) awaitsReview(s *session) bool {
	r := &m.trust.review
	return r.pass == droppingRights && s.connectedAt < m.trust.index && cmp.Or(s.createdAt, s.connectedAt) > r.after
}

// beginReview replaces any unfinished review, and does the first slice.
func (m *Machine) beginReview(res *Result) {
	m.trust.review = review{}
	if m.trust.enforced {
		m.meter.count(len(m.sessions.byClient), deliveryPrice) // for listSubjects
		m.trust.review.pass = droppingRights
		m.continueReview(res)
	}
}

func (m *Machine) listSubjects() []subject {
	list := make([]subject, 0, len(m.sessions.byClient))
	for _, s := range m.sessions.byClient {
		list = append(list, subject{index: s.createdAt, session: s})
	}
	for n := range m.allNodes {
		for _, v := range n.visitors {
			list = append(list, subject{index: v.as.connectedAt, visitor: v})
		}
	}

	list = slices.DeleteFunc(list, func(s subject) bool { return s.index >= m.trust.index })
	slices.SortFunc(list, func(a, b subject) int { return cmp.Compare(a.index, b.index) })
	return list
}

// continueReview does one slice.
func (m *Machine) continueReview(res *Result) {
	r := &m.trust.review
	m.changes.touch(&m.trust)
	if r.subjects == nil {
		r.subjects = m.listSubjects()
	}

	start := m.Price()
	for ; r.pass < reviewPasses; r.pass++ {
		first := sort.Search(len(r.subjects), func(i int) bool { return r.subjects[i].index > r.after })
		for _, next := range r.subjects[first:] {
			m.reviewSubject(next, res)
			r.after = next.index

			if worked := m.Price() - start; worked >= m.trust.slice {
				r.resumeAt = m.running.now + int64(worked)
				return
			}
		}
		r.after = 0
	}
	*r = review{}
}

func (m *Machine) reviewSubject(next subject, res *Result) {
	dropping := m.trust.review.pass == droppingRights
	if v := next.visitor; v != nil {
		if dropping && !v.deleted {
			m.reviewVisitor(v)
		}
		return
	}

	s := next.session
	if s.deleted {
		return
	}

	m.meter.count(1, deliveryPrice)
	switch {
	case dropping:
		if m.forbidsWill(s) {
			m.discardWill(s)
		}

		if lost := m.dropForbiddenShares(s); lost && s.connected {
			res.effect(ShareForbidden, s)
		}
	case s.connected:
		m.reviewConnection(s, res)
	case len(s.queue.movable) > 0 && !s.unsettled():
		// It may have left a group, whose other members should get its messages.
		m.meter.count(len(s.queue.movable), recipientPrice)
		m.reassignShared(s, res)
	}
}

// stillAllows reports whether the rules allow a session's latest CONNECT with a will, which may be nil.
func (m *Machine) stillAllows(s *session, will *Message) bool {
	t := m.Trust()
	a := t.actorOf(t.lastNode(s), s)
	defer m.countActor(&a)
	return a.mayConnect(will) == trust.Allowed
}

// forbidsWill reports whether a session has a will that new rules drop.
func (m *Machine) forbidsWill(s *session) bool {
	return s.will != nil && !s.willFreesElection() && !m.stillAllows(s, s.will)
}

// willFreesElection reports whether the will only says that a Go client no longer holds this durable
// subscription (client.Election). No rules drop it, or all other programs would stand by for ever.
// It must have no room for any other content.
func (s *session) willFreesElection() bool {
	w := s.will
	if w == nil || string(w.Payload) != "free" || topic.WithoutElection(w.Topic) != s.client {
		return false
	}

	plain := w.Retain && len(w.Properties) == 0 && !w.HasExpiry && s.willInstructions == nil
	return plain && s.willDelay <= 1 && strings.Contains(s.client, "/durable/")
}

func (m *Machine) reviewVisitor(v *visitor) {
	switch s := &v.as; {
	case !m.stillAllows(s, nil):
		m.removeVisitor(v)
	case !m.stillAllows(s, s.will):
		m.meter.count(1, recordPrice)
		m.clearWill(s)
		m.changes.touch(v)
	}
}

// discardWill keeps a session's will from ever being published.
func (m *Machine) discardWill(s *session) {
	m.meter.count(1, recordPrice)
	m.clearWill(s)
	s.willAt.stop()
	m.changes.touch(s)
}

// dropForbiddenShares takes a session out of the groups and queues that its scope does not allow.
// Its last node does not matter, since the client may resume it on another one. It reports whether
// the session has lost a subscription.
func (m *Machine) dropForbiddenShares(s *session) (lost bool) {
	takes := s.memberships > 0 || len(s.workers()) > 0 || len(s.jobs()) > 0
	if !takes || s.userUnknown() {
		return false
	}

	owner := m.Trust().ownerOf(s)
	defer m.countActor(&owner)
	allowed := owner.mayUseID() == trust.Allowed
	forbids := func(filter string) bool { return !allowed || !owner.mayTake(filter) }
	m.meter.count(len(s.subscriptions)+len(s.workers())+len(s.jobs()), recipientPrice)

	var filters []string
	for filter, stored := range s.subscriptions {
		if stored.joined > 0 && forbids(filter) {
			filters = append(filters, filter)
		}
	}
	slices.Sort(filters)
	for _, filter := range filters {
		m.removeSubscription(s, filter)
		lost = true
	}

	// As in leaveQueues and updateWorkers, the order of the maps does not matter.
	for l, w := range s.workers() {
		if forbids(topic.QueuePrefix + l.name) {
			m.suspendWorker(w)
			lost = true
		}
	}
	for _, j := range s.jobs() {
		if s.workers()[j.lane] == nil && forbids(topic.QueuePrefix+j.lane.name) {
			m.requeue(j)
		}
	}

	if lost && s.persistent {
		s.lostShare = true
		m.changes.touch(s)
	}
	return lost
}

// reviewConnection ends a connection whose user, node, client ID or claim is forbidden.
func (m *Machine) reviewConnection(s *session, res *Result) {
	if !m.stillAllows(s, nil) || m.hasForbiddenClaim(s) {
		m.endForbidden(s, res)
	}
}

// reviewAhead ends a forbidden connection that submits a command before its turn. Otherwise a node
// that is shut out could still acknowledge the session's messages, or delete the session.
func (m *Machine) reviewAhead(s *session, res *Result) {
	if m.stillAllows(s, nil) {
		return
	}

	if !s.willFreesElection() {
		m.discardWill(s)
	}
	m.dropForbiddenShares(s)
	m.endForbidden(s, res)
}

func (m *Machine) endForbidden(s *session, res *Result) {
	m.endConnection(s, Dismissed, res)
	res.Effects[len(res.Effects)-1].Forbidden = true
	m.afterDisconnect(s, true, res)
}

func (m *Machine) hasForbiddenClaim(s *session) bool {
	c := m.claimantOf(s)
	if c == nil {
		return false
	}

	owner := m.Trust().ownerOf(s)
	defer m.countActor(&owner)
	m.meter.count(len(c.tickets), jobPrice)
	return slices.ContainsFunc(c.sorted(), func(t *ticket) bool {
		return !owner.mayTake(topic.ClaimPrefix + t.line.name())
	})
}
