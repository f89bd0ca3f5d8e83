package redis

import (
	"context"
	"slices"

	"github.com/foxmq/foxmq/internal/bridge/connector"
)

// findLoss advances a stream by the entries that were just read, and tells if others were deleted before them. IDs do not show a
// gap, but Redis 7 counts the entries that were ever added. Without that count, a loss is only likely: the last entry read is gone.
func (c *streams) findLoss(ctx context.Context, s *reading, read []connector.Offset) {
	begun, counted, n := s.begun, s.count >= 0, int64(len(read))
	if n > 0 {
		s.last, s.begun = read[n-1], true
	}
	if counted {
		s.count += n
	}
	info, err := c.client.XInfoStream(ctx, s.name).Result()
	if err != nil { // the user may lack the command; the next read shows other errors
		return
	}
	count := s.count
	first, _ := parseID(info.FirstEntry.ID) // zero if the stream is empty
	switch {
	case info.EntriesAdded == 0:
	case info.LastGeneratedID == entryID(s.last):
		count = info.EntriesAdded
	case n > 0 && first == read[0]:
		count = info.EntriesAdded - info.Length + n
	}
	if counted && count > s.count {
		c.bridge.Lost("stream "+s.name, uint64(count-s.count))
	} else if !counted && begun && n > 0 && slices.Compare(first[:], read[0][:]) >= 0 {
		c.bridge.Lost("stream "+s.name, 0)
	}
	s.count = count
}
