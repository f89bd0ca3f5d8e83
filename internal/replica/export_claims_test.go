package replica

// ViewClaim returns the claim with the name, if there is one.
func (m *Machine) ViewClaim(name string) (v ClaimView, ok bool) {
	if l := m.claims.lineOf(name); l != nil {
		return m.viewLine(l), true
	}
	return v, false
}

// Waiters returns the IDs of the clients that wait for a claimed name, in order.
func (m *Machine) Waiters(name string) (clients []string) {
	for t := m.claims.lineOf(name).first.next; t != nil; t = t.next {
		clients = append(clients, t.owner.client)
	}
	return clients
}
