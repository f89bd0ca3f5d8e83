package replica

import "time"

// A name stays vacant until its last holder must have noticed the end of its connection
// (docs/internals/decisions/0014-claims.md). Meanwhile the holder's ticket, its entry in the
// waiting line for the name, has lapsed: it stays first, so that nobody else gets the name.

const (
	// LeaseProperty is the user property of SUBSCRIBE that sets the lease of its claims.
	LeaseProperty = "foxmq-lease"
	// MaxLease is the longest lease. It exceeds the default for the longest keep alive.
	MaxLease = 48 * time.Hour

	// ClaimProofPeriod bounds how long a node that is cut off keeps serving holders, unaware that
	// the cluster has ended their connections. A node disconnects its holders unless it has applied
	// a command that it submitted within this period, which proves that it was not cut off. So a
	// name stays vacant for this period plus the lease.
	ClaimProofPeriod = 5 * time.Second

	// expireMost is how many lapsed tickets one transaction removes at most.
	expireMost = 1024
)

// Lease says how long a holder may take to notice that its connection has ended.
type Lease struct {
	Length time.Duration
	// Fixed means that the lease counts from the end of the connection. Otherwise it counts from
	// the last packet sent to the client.
	Fixed bool

	// Key, if it is set, lets the holder resume the claim. It and Hasty need level.ResumedClaims.
	Key KeyHash
	// Hasty means that the client may have sent its SUBSCRIBE before its CONNECT was ordered. So it
	// may have given up this connection, and have used another one since.
	Hasty bool
}

// Closure is a node's report that it has closed a connection that may hold claims. The names then
// need not stay vacant for ClaimProofPeriod. The report counts even if the state machine had
// already ended the connection, for example at a takeover.
type Closure struct {
	ByClient bool          // the client has ended the connection, so it knows that it holds nothing
	Silence  time.Duration // the client has been sent nothing for at least this long; at most MaxLease
	Held     int           // how many names it held; not encoded, since only the node that submits the command needs it
}

// Before implements container.Item.
func (t *ticket) Before(other *ticket) bool {
	return t.due() < other.due() || t.due() == other.due() && t.serial < other.serial
}

// due returns when a lapsed ticket is removed, or a held one's reservation ends.
func (t *ticket) due() int64 { return max(t.until, t.reserved) }

// unschedule takes a ticket off its heap, if it is in one.
func (all *claimTable) unschedule(t *ticket) {
	switch {
	case t.until != 0:
		all.lapsed.Remove(t.heapIndex)
	case t.reserved != 0:
		all.reserved.Remove(t.heapIndex)
	}
}

// surelyAfter returns a deadline at least d from now on the running clock, which is consensus time
// without the periods in which the cluster could not order. A jump of consensus time can put that
// clock slightly ahead (see Machine.run), so the deadline includes a margin.
func (m *Machine) surelyAfter(d time.Duration) int64 {
	wait := int64(d) + beatSlack
	return m.running.now + wait + min(max(wait/(beatsToDeadline-1), shortestBeat), longestBeat)
}

// lapseClaims is called when a connection ends. The connection stops waiting for names, and those
// that it holds become vacant.
func (m *Machine) lapseClaims(s *session) {
	c := m.claimantOf(s)
	if c == nil {
		return
	}
	c.connected = false
	m.changes.touch(c)
	for _, t := range c.sorted() {
		if t.token == 0 {
			m.removeTicket(t)
			continue
		}
		m.claims.keepVacant(t, m.surelyAfter(ClaimProofPeriod+t.lease.Length))
		m.claims.unsettled = append(m.claims.unsettled, t.line)
	}
}

// keepVacant sets the time until which nobody else can get the name that t held.
func (all *claimTable) keepVacant(t *ticket, until int64) {
	all.meter.count(1, recordPrice)

	all.unschedule(t)
	t.until = max(until, t.reserved)
	all.lapsed.Push(t)
	all.changes.touch(t)
}

// noteClosure uses the Closure in an End command to free the connection's names sooner. It returns
// false without a Closure or claims.
func (m *Machine) noteClosure(e *End, res *Result) bool {
	c := m.node(res.Node).claimants[e.Connection]
	if c == nil || e.Closure == nil {
		return false
	}
	m.disown(c)
	for _, t := range c.sorted() {
		switch {
		case e.Closure.ByClient:
			m.releaseTicket(t)
		case t.lease.Fixed:
			m.claims.keepVacant(t, min(t.until, m.surelyAfter(t.lease.Length)))
		default:
			m.claims.keepVacant(t, min(t.until, m.surelyAfter(max(0, t.lease.Length-e.Closure.Silence))))
		}
	}
	return true
}

// due returns the earliest time, on the running clock, at which a vacant name is freed or a
// reservation ends, or noDeadline.
func (all *claimTable) due() int64 { return min(firstDue(all.lapsed), firstDue(all.reserved)) }

func firstDue(heap []*ticket) int64 {
	if len(heap) == 0 {
		return noDeadline
	}
	return heap[0].due()
}

// expireClaims frees the names that have been vacant for long enough, by removing their
// lapsed tickets.
func (m *Machine) expireClaims() {
	for left := expireMost; left > 0 && firstDue(m.claims.lapsed) <= m.running.now; left-- {
		m.endVacancy(m.claims.lapsed[0])
	}
}

// endVacancy removes a lapsed ticket, or postpones that a little.
func (m *Machine) endVacancy(t *ticket) {
	if m.owesWill(t.owner.client) { // it must not overwrite what the next holder publishes
		m.claims.keepVacant(t, m.running.now+int64(ClaimProofPeriod))
		return
	}

	m.removeTicket(t)
	m.counts.ClaimsLost++
}
