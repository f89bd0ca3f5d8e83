package replica

// Most nodes have no subscriber for most messages, so they need not copy these out of the events that carry them.

// Lend gives the state machine memory into which it decodes the next publishes. The messages of their Deliver effects may then be lent:
// they are valid only until the caller reuses that memory or the transaction's bytes. Call Keep to use one for longer.
func (m *Machine) Lend(space []Publish) { m.loans = space }

// Keep returns the message, or a copy if it is lent.
func (m *Message) Keep() *Message {
	if !m.lent {
		return m
	}
	kept := *m
	kept.Detach()
	return &kept
}

// Detach copies the message's properties and payload, so that it no longer refers to the input that it was decoded from.
func (m *Message) Detach() {
	n := len(m.Properties)
	own := make([]byte, n+len(m.Payload))
	copy(own, m.Properties)
	copy(own[n:], m.Payload)
	if m.Properties, m.Payload, m.lent = nil, own[n:], false; n > 0 {
		m.Properties = own[:n:n]
	}
}

// decode reads a command, into lent space if possible.
func (m *Machine) decode(d *decoder) Command {
	if len(m.loans) == 0 || len(d.Rest) == 0 || len(d.Rest) > MaxCommand || d.Rest[0] != kindPublish {
		return d.command()
	}
	p := &m.loans[0]
	m.loans, d.Rest, d.owned = m.loans[1:], d.Rest[1:], true
	*p = Publish{Connection: d.connection(), Message: Message{lent: true}}
	d.message(&p.Message)
	return p
}
