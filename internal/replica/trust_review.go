package replica

import (
	"cmp"
	"slices"
	"sort"
	"strings"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/replica/step"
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

// due returns when the review goes on, or step.NoDeadline.
func (r *review) due() int64 {
	if r.pass == noReview {
		return step.NoDeadline
	}
	return r.resumeAt
}

// ReviewsSessions reports whether sessions may still hold something that new rules forbid.
func (m *Machine) ReviewsSessions() bool { return m.trust.review.pass != noReview }

// awaitsReview reports whether the will of a session or visitor has yet to be judged by new rules.
func (t *trustState) awaitsReview(p *publisher) bool {
	r := &t.review
	return r.pass == droppingRights && p.connectedAt < t.index && cmp.Or(p.createdAt, p.connectedAt) > r.after
}

// beginReview replaces any unfinished review, and does the first slice.
func (m *Machine) beginReview(res *effect.Result) {
	m.trust.review = review{}
	if m.trust.enforced {
		m.step.Meter.Count(len(m.sessions.byClient), limit.DeliveryPrice) // for listSubjects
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
			list = append(list, subject{index: v.connectedAt, visitor: v})
		}
	}

	list = slices.DeleteFunc(list, func(s subject) bool { return s.index >= m.trust.index })
	slices.SortFunc(list, func(a, b subject) int { return cmp.Compare(a.index, b.index) })
	return list
}

// continueReview does one slice.
func (m *Machine) continueReview(res *effect.Result) {
	r := &m.trust.review
	m.step.Changes.Touch(&m.trust)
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
				r.resumeAt = m.step.Running + int64(worked)
				return
			}
		}
		r.after = 0
	}
	*r = review{}
}

func (m *Machine) reviewSubject(next subject, res *effect.Result) {
	dropping := m.trust.review.pass == droppingRights
	if v := next.visitor; v != nil {
		if dropping && !v.IsDeleted() {
			m.reviewVisitor(v)
		}
		return
	}

	s := next.session
	if s.IsDeleted() {
		return
	}

	m.step.Meter.Count(1, limit.DeliveryPrice)
	switch {
	case dropping:
		if m.forbidsWill(&s.willOwner) {
			m.sessions.discardWill(s)
		}

		if lost := m.dropForbiddenShares(s); lost && s.connected {
			s.addEffect(effect.ShareForbidden, res)
		}
	case s.connected:
		m.reviewConnection(s, res)
	case len(s.queue.movable) > 0 && !s.unsettled():
		// It may have left a group, whose other members should get its messages.
		m.step.Meter.Count(len(s.queue.movable), limit.RecipientPrice)
		if s.lostShare || m.step.Level < level.ReturnedShares {
			m.reassignShared(s, res)
		}
	}
}

// stillAllows reports whether the rules allow a session's latest CONNECT with a will, which may be nil.
func (m *Machine) stillAllows(p *publisher, will *command.Message) bool {
	t := m.Trust()
	a := t.actorOf(t.lastNode(p), p)
	defer m.trust.countActor(&a)
	return a.mayConnect(will) == trust.Allowed
}

// forbidsWill reports whether a session has a will that new rules drop.
func (m *Machine) forbidsWill(w *willOwner) bool {
	return w.will != nil && !w.willFreesElection() && !m.stillAllows(&w.publisher, w.will)
}

// willFreesElection reports whether the will only says that a Go client no longer holds this durable
// subscription (client.Election). No rules drop it, or all other programs would stand by for ever.
// It must have no room for any other content.
func (w *willOwner) willFreesElection() bool {
	msg := w.will
	if msg == nil || string(msg.Payload) != "free" || topic.WithoutElection(msg.Topic) != w.client {
		return false
	}

	plain := msg.Retain && len(msg.Properties) == 0 && !msg.HasExpiry && w.willInstructions == nil
	return plain && w.willDelay <= 1 && strings.Contains(w.client, "/durable/")
}

func (m *Machine) reviewVisitor(v *visitor) {
	switch {
	case !m.stillAllows(&v.publisher, nil):
		m.removeVisitor(v)
	case !m.stillAllows(&v.publisher, v.will):
		m.step.Meter.Count(1, limit.RecordPrice)
		m.sessions.clearWill(&v.willOwner)
		m.step.Changes.Touch(v)
	}
}

// discardWill keeps a session's will from ever being published.
func (all *sessions) discardWill(s *session) {
	all.step.Meter.Count(1, limit.RecordPrice)
	all.clearWill(&s.willOwner)
	s.willAt.stop()
	all.step.Changes.Touch(s)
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
	defer m.trust.countActor(&owner)
	allowed := owner.mayUseID() == trust.Allowed
	forbids := func(filter string) bool { return !allowed || !owner.mayTake(filter) }
	m.step.Meter.Count(len(s.subscriptions)+len(s.workers())+len(s.jobs()), limit.RecipientPrice)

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
		m.step.Changes.Touch(s)
	}
	return lost
}

// reviewConnection ends a connection whose user, node, client ID or claim is forbidden.
func (m *Machine) reviewConnection(s *session, res *effect.Result) {
	if !m.stillAllows(&s.publisher, nil) || m.hasForbiddenClaim(s) {
		m.endForbidden(s, res)
	}
}

// reviewAhead ends a forbidden connection that submits a command before its turn. Otherwise a node
// that is shut out could still acknowledge the session's messages, or delete the session.
func (m *Machine) reviewAhead(s *session, res *effect.Result) {
	if m.stillAllows(&s.publisher, nil) {
		return
	}

	if !s.willFreesElection() {
		m.sessions.discardWill(s)
	}
	m.dropForbiddenShares(s)
	m.endForbidden(s, res)
}

func (m *Machine) endForbidden(s *session, res *effect.Result) {
	m.endConnection(s, effect.Dismissed, res)
	res.Effects[len(res.Effects)-1].Forbidden = true
	m.afterDisconnect(s, true, res)
}

func (m *Machine) hasForbiddenClaim(s *session) bool {
	filters := m.claims.Filters(s.conn)
	if len(filters) == 0 {
		return false
	}

	owner := m.Trust().ownerOf(s)
	defer m.trust.countActor(&owner)
	m.step.Meter.Count(len(filters), limit.JobPrice)
	return slices.ContainsFunc(filters, func(filter string) bool { return !owner.mayTake(filter) })
}
