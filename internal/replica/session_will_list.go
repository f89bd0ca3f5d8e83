package replica

import (
	"cmp"
	"iter"
)

// checkedWill is a session's WillCheck. Those of one account form a list, so that a change of one
// user does not cost a pass over all sessions. The list's order is not part of the replicated state.
type checkedWill struct {
	check   WillCheck
	session *session
	next    *checkedWill
	from    **checkedWill // the pointer to this element, in the previous one or in the account
}

// newCheckedWill returns nil if check is nil.
func newCheckedWill(s *session, check *WillCheck) *checkedWill {
	if check == nil {
		return nil
	}
	return &checkedWill{check: *check, session: s}
}

// willCheck returns the WillCheck of the session's will, or nil.
func (s *session) willCheck() *WillCheck {
	if s.checked == nil {
		return nil
	}
	return &s.checked.check
}

// link adds w, which may be nil, to the list of its session's account, or to the respelled wills.
func (w *checkedWill) link(m *Machine) {
	if w == nil {
		return
	}

	w.from = &w.session.account.checkedWills
	if w.check.NormalUser != "" {
		w.from = &m.accounts.respelledWills
	}
	w.next = *w.from
	*w.from = w
	if w.next != nil {
		w.next.from = &w.next
	}
}

// unlink undoes link, even if the session has another account by now.
func (w *checkedWill) unlink() {
	if w == nil {
		return
	}

	*w.from = w.next
	if w.next != nil {
		w.next.from = w.from
	}
}

// CheckedWill is what the rules are asked about a will with a WillCheck.
type CheckedWill struct {
	ClientID string
	User     string
	Topic    string
	QoS      byte
	Retain   bool

	Owner   string // the session's user, which may be an alias or another spelling of User
	Delayed bool
	Check   WillCheck
	Drop    DropWill // discards it; Drop.Node is the node of its connection
}

func (w *checkedWill) view(m *Machine) CheckedWill {
	s := w.session
	drop := DropWill{ClientID: s.client, Index: m.Index(), Node: uint32(s.conn.Node)}
	if m.sessions.byClient[s.client] != s {
		drop.Visitor = s.conn.Number
	}

	return CheckedWill{
		ClientID: s.client,
		User:     cmp.Or(w.check.SentUser, s.user),
		Topic:    cmp.Or(w.check.Topic, s.will.Topic),
		QoS:      s.will.QoS,
		Retain:   w.check.Retain,
		Owner:    s.user,
		Delayed:  s.willDelay > 0,
		Check:    w.check,
		Drop:     drop,
	}
}

func (m *Machine) yieldWills(first *checkedWill, yield func(CheckedWill) bool) {
	for w := first; w != nil; w = w.next {
		if !yield(w.view(m)) {
			return
		}
	}
}

// CheckedWills yields all wills that have a WillCheck, also those of visitors, in no order.
func (m *Machine) CheckedWills(yield func(CheckedWill) bool) {
	for _, s := range m.sessions.byClient {
		if s.checked != nil && !yield(s.checked.view(m)) {
			return
		}
	}

	for n := range m.allNodes {
		for _, v := range n.visitors {
			if v.as.checked != nil && !yield(v.as.checked.view(m)) {
				return
			}
		}
	}
}

// CheckedWillsOfUser is CheckedWills for one user, without RespelledWills.
func (m *Machine) CheckedWillsOfUser(user string) iter.Seq[CheckedWill] {
	return func(yield func(CheckedWill) bool) {
		if a := m.accounts.byHolder[UserNamed(user)]; a != nil {
			m.yieldWills(a.checkedWills, yield)
		}
	}
}

// RespelledWills is CheckedWills for the sessions whose user is an alias or an unusual spelling.
func (m *Machine) RespelledWills(yield func(CheckedWill) bool) {
	m.yieldWills(m.accounts.respelledWills, yield)
}

// CheckedWillOfClient is CheckedWills for the session of one client ID.
func (m *Machine) CheckedWillOfClient(client string) iter.Seq[CheckedWill] {
	return func(yield func(CheckedWill) bool) {
		if s := m.sessions.byClient[client]; s != nil && s.checked != nil {
			yield(s.checked.view(m))
		}
	}
}
