package replica

import (
	"cmp"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
)

// A backup has the packet identifiers that waited for PUBREL when it was taken. Most clients have
// released them since. A restore cannot change the certified state, so the restored members free
// them by commands.

func (all *sessions) freePacketID(c *command.FreePacketID) effect.Outcome {
	s := all.byClient[c.ClientID]
	if !s.holdsID(c) {
		return effect.Unknown
	}

	all.step.Meter.Count(1, limit.RecordPrice)
	return all.release(s, c.PacketID)
}

// holdsID reports whether a session, which may be nil, holds the identifier.
func (s *session) holdsID(c *command.FreePacketID) bool {
	return s != nil && s.createdAt == c.Session && s.isUnreleased(c.PacketID) && s.checksumOf(c.PacketID) == c.Checksum
}

// checksumOf returns the checksum for an identifier that the session holds, or 0.
func (s *session) checksumOf(id uint16) uint32 { return s.unreleased[byte(id>>8)].checksums.Of(id) }

// PredictFree returns the outcome that a member's command would have now.
func (m *Machine) PredictFree(member int, c *command.FreePacketID) effect.Outcome {
	s := m.sessions.byClient[c.ClientID]
	if !s.holdsID(c) {
		return effect.Unknown
	}

	t := m.Trust()
	if t.Enforced() && !t.IsAdministrator(member) {
		if a := t.actorOf(t.nodes[member], &s.publisher); a.mayUseNode() != trust.Allowed {
			return effect.Forbidden
		}
	}
	return effect.Applied
}

// OldPacketIDs lists the identifiers of the sessions that have not connected after an index.
func (m *Machine) OldPacketIDs(index uint64) (all []*command.FreePacketID) {
	for _, s := range m.sessions.byClient {
		if s.pages == 0 || max(s.createdAt, s.connectedAt) > index {
			continue
		}
		for _, id := range s.unreleasedIDs() {
			all = append(all, &command.FreePacketID{
				ClientID: s.client,
				KeptID:   command.KeptID{Session: s.createdAt, PacketID: id},
				Checksum: s.checksumOf(id),
			})
		}
	}

	slices.SortFunc(all, func(a, b *command.FreePacketID) int {
		return cmp.Or(cmp.Compare(a.Session, b.Session), cmp.Compare(a.PacketID, b.PacketID))
	})
	return all
}
