package replica

import (
	"cmp"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/cluster/trust"
)

// A backup has the packet identifiers that waited for PUBREL when it was taken. Most clients have
// released them since. A restore cannot change the certified state, so the restored members free
// them by commands.

// FreePacketID frees a packet identifier without its client's PUBREL. The outcome is Unknown unless
// the session holds it with this checksum.
type FreePacketID struct {
	ClientID string
	KeptID
	Checksum uint32
}

// Append implements Command.
func (c *FreePacketID) Append(dst []byte) []byte {
	dst = append(dst, kindFreePacketID)
	dst = appendString(dst, c.ClientID)
	return appendNumbers(dst, c.Session, uint64(c.PacketID), uint64(c.Checksum))
}

func (d *decoder) freePacketID() *FreePacketID {
	d.require(level.ReusedPacketIDs)

	return &FreePacketID{
		ClientID: string(d.clientID()),
		KeptID:   KeptID{Session: d.Uvarint(), PacketID: d.packetID()},
		Checksum: d.uint32(),
	}
}

func (c *FreePacketID) apply(m *Machine, _ *Result) Outcome {
	s := m.sessions.byClient[c.ClientID]
	if !c.matches(s) {
		return Unknown
	}

	m.meter.count(1, recordPrice)
	return m.release(s, c.PacketID)
}

// matches reports whether a session, which may be nil, holds the identifier.
func (c *FreePacketID) matches(s *session) bool {
	return s != nil && s.createdAt == c.Session && s.isUnreleased(c.PacketID) && s.checksumOf(c.PacketID) == c.Checksum
}

// checksumOf returns the checksum for an identifier that the session holds, or 0.
func (s *session) checksumOf(id uint16) uint32 { return s.unreleased[byte(id>>8)].checksums.Of(id) }

// PredictFree returns the outcome that a member's command would have now.
func (m *Machine) PredictFree(member int, c *FreePacketID) Outcome {
	s := m.sessions.byClient[c.ClientID]
	if !c.matches(s) {
		return Unknown
	}

	t := m.Trust()
	if t.Enforced() && !t.IsAdministrator(member) {
		if a := t.actorOf(t.nodes[member], s); a.mayUseNode() != trust.Allowed {
			return Forbidden
		}
	}
	return Applied
}

// OldPacketIDs lists the identifiers of the sessions that have not connected after an index.
func (m *Machine) OldPacketIDs(index uint64) (all []*FreePacketID) {
	for _, s := range m.sessions.byClient {
		if s.pages == 0 || max(s.createdAt, s.connectedAt) > index {
			continue
		}
		for _, id := range s.unreleasedIDs() {
			all = append(all, &FreePacketID{s.client, KeptID{s.createdAt, id}, s.checksumOf(id)})
		}
	}

	slices.SortFunc(all, func(a, b *FreePacketID) int {
		return cmp.Or(cmp.Compare(a.Session, b.Session), cmp.Compare(a.PacketID, b.PacketID))
	})
	return all
}
