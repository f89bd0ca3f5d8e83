package checkpoint

import (
	"crypto/sha256"
	"encoding/binary"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/leaf"
)

// Position identifies the state of a state machine after a round. Members sign its digest.
type Position struct {
	Epoch uint64            // not part of the digest, because votes are signed for an epoch
	Level uint64            // the state machine's level
	Round uint64            // the last round applied
	Chain Chain             // the stream up to that round
	State [sha256.Size]byte // the state machine's hash
	Base  [sha256.Size]byte // the anchor of the consensus snapshot of the round
	Tree  leaf.Head         // the head of the Merkle tree over the stream
}

// Digest returns what members vote on.
func (p *Position) Digest() [sha256.Size]byte {
	if p.Level < leaf.Level {
		return p.StateDigest()
	}
	return p.Tree.Digest(p.StateDigest())
}

// StateDigest returns the hash of everything but the tree's head. At the first level it does not contain the level.
func (p *Position) StateDigest() [sha256.Size]byte {
	b := binary.BigEndian.AppendUint64([]byte("foxmq checkpoint"), p.Round)
	b = p.Chain.append(b)
	b = append(b, p.State[:]...)
	b = append(b, p.Base[:]...)
	if p.Level > level.First {
		b = binary.BigEndian.AppendUint64(b, p.Level)
	}
	return sha256.Sum256(b)
}

// Meta returns what is stored with a checkpoint of the position.
func (p *Position) Meta(earlier []OwnVote) Meta {
	return Meta{Epoch: p.Epoch, Level: p.Level, Round: p.Round, Chain: p.Chain, State: p.State, Tree: p.Tree, Digest: p.Digest(), Votes: earlier}
}
