package backup

import (
	"bufio"
	"encoding/binary"
	"maps"
	"slices"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/util/clock"
	"github.com/foxmq/foxmq/internal/util/codec"
)

// The cluster has given out times and claim tokens after the backup. If its time was ahead of the
// system clocks, these would be given out again. So a restore notes where the cluster had got to,
// as far as that is known, and the members then let the time step there (Node.announceRestore).

// keepTime sets the floor of the clock in a data directory that still has its old contents.
func (f *File) keepTime(dir string) error {
	if f.position.Level < level.RestorePoints {
		return nil
	}

	wall := f.Now().UnixNano()
	floor := max(lastEventTime(dir, f.List.Size().Faulty()), clock.ReadFloor(dir))

	// A backup from the future was ahead. The cluster has run on for at most as long as the clocks.
	if f.wall > 0 && f.Time.UnixNano() > wall {
		floor = max(floor, f.Time.UnixNano()+f.lead+wall-f.wall)
	}

	f.Ahead = max(0, max(floor-f.lead, f.Time.UnixNano())-wall)
	if floor == 0 {
		return nil
	}
	return clock.WriteFloor(dir, floor)
}

// lastEventTime returns the latest time that more members than are faulty have reached, by the events
// in a data directory. No transaction in them has a later one. It returns 0 if there are none.
func lastEventTime(dir string, faulty int) int64 {
	var anyDomain event.Domain // only the events' IDs depend on it

	reached := map[int]int64{}
	note := func(e *event.Event) { reached[e.Creator] = max(reached[e.Creator], e.Time) }
	encoded := store.ReadLeftover(dir, func(record []byte) {
		if e, _, err := event.Decode(record, anyDomain); err == nil {
			note(e)
		}
	})
	if base, err := driver.DecodeSnapshot(encoded, anyDomain); err == nil {
		for _, e := range base.AllEvents() {
			note(e)
		}
	}

	times := slices.Sorted(maps.Values(reached))
	if len(times) <= faulty {
		return 0
	}
	return times[len(times)-1-faulty]
}

// readWall reads the block with Source.Wall.
func readWall(in *bufio.Reader) (int64, error) {
	const size = 8

	block, err := codec.ReadBlock(in, size)
	if err != nil {
		return 0, err
	}
	if len(block) != size {
		return 0, codec.ErrMalformed
	}
	return int64(binary.BigEndian.Uint64(block)), nil
}
