package checkpoint

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/leaf"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/util/codec"
)

// Meta is the description of a checkpoint that is stored with its records.
type Meta struct {
	Epoch  uint64
	Level  uint64
	Round  uint64
	Chain  Chain
	State  [sha256.Size]byte
	Tree   leaf.Head         // head of the Merkle tree; stored only from level.Receipts on
	Digest [sha256.Size]byte // digest of the checkpoint's Position
	Votes  []OwnVote         // this node's votes on earlier rounds
}

// OwnVote is this node's vote on a round.
type OwnVote struct {
	Round  uint64
	Digest [sha256.Size]byte
}

// VotesKept is how many of each member's latest votes are kept.
const VotesKept = 64

// The first byte of an encoded Meta is its version. Version 1 is for the first machine level.
// Version 2 adds the level. Version 3 also adds the epoch, and is used after the first epoch.
const (
	metaFirst = iota + 1
	metaLevel
	metaEpoch
)

// Append appends the encoding.
func (m *Meta) Append(dst []byte) []byte {
	switch {
	case m.Epoch > 0:
		dst = append(dst, metaEpoch)
		dst = binary.BigEndian.AppendUint64(dst, m.Epoch)
		dst = binary.BigEndian.AppendUint64(dst, m.Level)
	case m.Level == level.First:
		dst = append(dst, metaFirst)
	default:
		dst = append(dst, metaLevel)
		dst = binary.BigEndian.AppendUint64(dst, m.Level)
	}

	if m.Level >= level.Receipts {
		dst = m.Tree.Append(dst)
	}
	dst = binary.BigEndian.AppendUint64(dst, m.Round)
	dst = m.Chain.append(dst)
	dst = append(dst, m.State[:]...)
	dst = append(dst, m.Digest[:]...)

	for _, v := range m.Votes {
		dst = binary.BigEndian.AppendUint64(dst, v.Round)
		dst = append(dst, v.Digest[:]...)
	}
	return dst
}

var errMeta = errors.New("malformed checkpoint metadata")

// DecodeMeta decodes the output of Append. The error wraps store.ErrVersion if a newer program
// is needed.
func DecodeMeta(b []byte) (*Meta, error) {
	d := codec.NewDecoder(b, errMeta)
	number := func() uint64 { return binary.BigEndian.Uint64(d.Fixed(8)) }
	hash := func() [sha256.Size]byte { return [sha256.Size]byte(d.Fixed(sha256.Size)) }

	m := &Meta{Level: level.First}
	version := d.Byte()
	switch version {
	case 0:
		return nil, errMeta
	case metaFirst:
	case metaLevel:
		m.Level = number()
	case metaEpoch:
		m.Epoch = number()
		m.Level = number()
	default:
		return nil, fmt.Errorf("checkpoint metadata: %w %d", store.ErrVersion, version)
	}
	if m.Level > level.Highest {
		return nil, fmt.Errorf("checkpoint metadata: %w: %w", store.ErrVersion, level.ErrUnsupported)
	}

	if m.Level >= level.Receipts {
		m.Tree = leaf.DecodeHead([leaf.HeadSize]byte(d.Fixed(leaf.HeadSize)))
	}
	m.Round = number()
	m.Chain.Index = number()
	m.Chain.Hash = hash()
	m.State = hash()
	m.Digest = hash()

	for d.Err == nil && len(d.Rest) > 0 && len(m.Votes) < VotesKept {
		m.Votes = append(m.Votes, OwnVote{
			Round:  number(),
			Digest: hash(),
		})
	}

	if d.Err != nil || len(d.Rest) > 0 {
		return nil, errMeta
	}

	// The version must be the one for this level and epoch.
	if m.Append(nil)[0] != b[0] {
		return nil, errMeta
	}
	return m, nil
}
