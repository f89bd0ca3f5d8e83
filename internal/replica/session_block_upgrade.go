package replica

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/level"
)

// Below level.Blocks each delivery has a record of its own. Converting millions of them at once to
// blocks, which store up to 64 deliveries in one record, would stop all nodes for many seconds, so
// each transaction after the upgrade converts only a few blocks.
const (
	convertEvery = 2_000_000 // one block is converted every 2 ms of the state machine's time
	convertMost  = 4         // maximum number of blocks that one transaction converts
)

// single is the record of one delivery in the old format.
type single struct {
	recordState
	block  *block
	offset uint8
}

// singles has the records of a block's deliveries, by offset.
type singles map[uint8]*single

// single returns the record of a delivery, and creates it if necessary.
func (b *block) single(i int) *single {
	offset := b.list[i].offset
	if b.singles[offset] == nil {
		b.singles[offset] = &single{block: b, offset: offset}
	}
	return b.singles[offset]
}

func (s singles) drop(offset uint8, c *changes) {
	c.drop(s[offset])
	delete(s, offset)
}

func (s *single) number() uint64 { return s.block.first + uint64(s.offset) }

func (s *single) appendKey(dst []byte) []byte {
	dst = appendSessionKey(dst, recordQueued, s.block.session)
	return binary.BigEndian.AppendUint64(dst, s.number())
}

func (s *single) appendValue(dst []byte) []byte {
	i, _ := s.block.search(s.number())
	p := &s.block.list[i]
	dst = append(dst, p.flags())
	dst = appendNumbers(dst,
		s.block.session.createdAt,
		s.number(),
		p.body.id,
	)
	dst = appendString(dst, p.group())
	return p.appendIDs(dst)
}

// findUnconverted lists the blocks that are still in the old format. It is called after the level
// has risen, and after Load.
func (m *Machine) findUnconverted() {
	m.sessions.unconverted = nil
	if m.level < level.Blocks {
		return
	}
	for _, s := range m.sessions.byClient {
		for _, b := range s.queue.blocks {
			if len(b.singles) > 0 {
				m.sessions.unconverted = append(m.sessions.unconverted, b)
			}
		}
	}
	slices.SortFunc(m.sessions.unconverted, func(a, b *block) int {
		return cmp.Or(cmp.Compare(a.session.createdAt, b.session.createdAt), cmp.Compare(a.first, b.first))
	})
}

// convert replaces the per-delivery records of some blocks by one record per block. The number of
// blocks depends on the time since the last transaction (see convertEvery). It converts the last
// block first: Load reads records of the old format before those of the new format, and must get a
// session's deliveries in order.
func (m *Machine) convert(since int64) {
	for due := min(m.time/convertEvery-since/convertEvery, convertMost); due > 0 && len(m.sessions.unconverted) > 0; {
		last := len(m.sessions.unconverted) - 1
		b := m.sessions.unconverted[last]
		m.sessions.unconverted = shrunk(m.sessions.unconverted[:last])
		if b.deleted {
			continue
		}
		for _, p := range b.list {
			b.singles.drop(p.offset, &m.changes)
		}
		b.singles = nil
		m.changes.touch(b)
		due--
	}
}
