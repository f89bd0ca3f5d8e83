package liveness

import (
	"maps"
	"slices"
	"time"
)

// relayAfter is how long a member must be unreachable before a peer's connection to it counts. If
// the member has died, the peers notice that up to 2 s later than this node, and report it a
// check later.
const relayAfter = 4 * time.Second

// Relays lists, for each connected peer, the members that it reaches and this node does not. The
// peer passes their events on. Keys and values are member numbers.
type Relays map[int][]int

// watchRelays notes which members this node reaches, and tells the node when its Relays change.
func (m *Monitor) watchRelays(members []int) {
	relays := m.findRelays(members)
	if !maps.EqualFunc(relays, m.relays, slices.Equal) {
		m.relays = relays
		m.cfg.Node.SetRelays(relays)
	}
}

func (m *Monitor) findRelays(members []int) Relays {
	m.mu.Lock()
	defer m.mu.Unlock()

	var reached, unreached []int
	for _, member := range members {
		p := m.peers[member]
		switch {
		case member == m.cfg.Members.Self():
		case m.cfg.Node.Reaches(member):
			reached = append(reached, member)
			if p != nil {
				p.unreached = 0
			}
		case p != nil:
			// Its report will be out of date when it is back, so another exchange is due then.
			p.Reaches = nil
			p.sent.Reaches = nil
			if p.unreached >= relayAfter {
				unreached = append(unreached, member)
			}
			p.unreached += m.pause()
		}
	}
	m.reaches = reached

	relays := Relays{}
	for _, member := range unreached {
		for _, relay := range reached {
			if p := m.peers[relay]; p != nil && slices.Contains(p.Reaches, member) {
				relays[relay] = append(relays[relay], member)
			}
		}
	}
	return relays
}
