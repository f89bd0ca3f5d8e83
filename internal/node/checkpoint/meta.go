package checkpoint

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/replica/leaf"
	"github.com/foxmq/foxmq/internal/store"
)

// Meta is what is stored beside the records of a checkpoint.
type Meta struct {
	Epoch  uint64
	Level  uint64
	Round  uint64
	Chain  Chain
	State  [sha256.Size]byte
	Tree   leaf.Head         // only at levels that have receipts
	Digest [sha256.Size]byte // of the position
	Votes  []OwnVote         // this node's votes before the one on this checkpoint
}

// OwnVote is this node's vote on a round.
type OwnVote struct {
	Round  uint64
	Digest [sha256.Size]byte
}

// VotesKept is how many of each member's latest votes are kept.
const VotesKept = 64

// The first byte of an encoded Meta is its version. Version 1 is for the first machine level. Version 2 adds the level. Version 3
// also adds the epoch, and is used after the first epoch.
const (
	metaFirst = iota + 1
	metaLevel
	metaEpoch
)

// Append appends the encoding.
func (m *Meta) Append(dst []byte) []byte {
	switch {
	case m.Epoch > 0:
		dst = binary.BigEndian.AppendUint64(append(dst, metaEpoch), m.Epoch)
		dst = binary.BigEndian.AppendUint64(dst, m.Level)
	case m.Level == level.First:
		dst = append(dst, metaFirst)
	default:
		dst = binary.BigEndian.AppendUint64(append(dst, metaLevel), m.Level)
	}
	if m.Level >= level.Queues {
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

// DecodeMeta reads what Append wrote. The error wraps store.ErrVersion if a newer program is needed.
func DecodeMeta(b []byte) (*Meta, error) {
	m := &Meta{Level: level.First}
	switch {
	case len(b) > 0 && b[0] == metaFirst:
		b = b[1:]
	case len(b) > 8 && b[0] == metaLevel:
		m.Level, b = binary.BigEndian.Uint64(b[1:]), b[9:]
	case len(b) > 16 && b[0] == metaEpoch:
		m.Epoch, m.Level, b = binary.BigEndian.Uint64(b[1:]), binary.BigEndian.Uint64(b[9:]), b[17:]
	case len(b) > 0 && b[0] > metaEpoch:
		return nil, fmt.Errorf("checkpoint metadata: %w %d", store.ErrVersion, b[0])
	default:
		return nil, errMeta
	}
	if m.Level > level.Highest {
		return nil, fmt.Errorf("checkpoint metadata: %w: %w", store.ErrVersion, level.ErrUnsupported)
	}
	if m.Level >= level.Queues {
		if len(b) < leaf.HeadSize {
			return nil, errMeta
		}
		m.Tree, b = leaf.DecodeHead([leaf.HeadSize]byte(b)), b[leaf.HeadSize:]
	}
	return m, m.decode(b)
}

// decode reads the part that is the same in all versions.
func (m *Meta) decode(b []byte) error {
	const fixed, each = 8 + chainSize + 2*sha256.Size, 8 + sha256.Size
	if len(b) < fixed || (len(b)-fixed)%each != 0 || (len(b)-fixed)/each > VotesKept {
		return errMeta
	}
	m.Round, m.Chain = binary.BigEndian.Uint64(b), decodeChain(b[8:])
	copy(m.State[:], b[8+chainSize:])
	copy(m.Digest[:], b[8+chainSize+sha256.Size:])
	for rest := b[fixed:]; len(rest) > 0; rest = rest[each:] {
		v := OwnVote{Round: binary.BigEndian.Uint64(rest)}
		copy(v.Digest[:], rest[8:])
		m.Votes = append(m.Votes, v)
	}
	return nil
}
