package store

import (
	"encoding/binary"
	"path/filepath"
	"time"
)

// nameSynced is the file that records how far the log has been synced. The disk writes in any
// order, so a power loss can leave holes in unsynced data; with this file OpenLog can distinguish
// such holes from other damage. The file also reveals that the end of the log is missing, which no
// checksum can show.
const nameSynced = "SYNCED"

// recordEvery is how often SYNCED is written while a log grows, at the cost of two syncs each time.
// If peers have the log's data too, the file is written only at a clean stop. After a reboot,
// damage past the file's position is blamed on a power loss.
const recordEvery = time.Second

// recordAfterSyncs spaces out the writes of SYNCED further, if the log is synced seldom.
const recordAfterSyncs = 5

// syncedEnd is the end of the synced log at one time. The zero value means unknown.
type syncedEnd struct {
	segment uint64
	offset  int64
	at      time.Time
	boot    string // ID that changes whenever the computer restarts; "": unknown
}

// powerLossExplains reports whether a power loss after e was recorded can have caused the damage.
// If unsure is true, the computer is known to have restarted while the log was not synced.
func (e syncedEnd) powerLossExplains(damage *CorruptError, boot string, unsure bool) bool {
	rebooted := !e.at.IsZero() && (boot == "" || e.boot != boot)
	return (unsure || rebooted) && !e.after(damage.Segment, damage.Offset)
}

// after reports whether the synced end lies after an offset of a segment.
func (e syncedEnd) after(segment uint64, offset int64) bool {
	return e.segment > segment || e.segment == segment && e.offset > offset
}

func (l *Log) synced() syncedEnd {
	l.mu.Lock()
	defer l.mu.Unlock()

	m := syncedEnd{at: time.Now(), boot: l.cfg.Boot}
	for _, s := range l.segments {
		if s.failed || !s.named {
			break
		}
		m.segment, m.offset = s.number, s.synced
		if s.synced < s.size {
			break
		}
	}
	return m
}

// recordSynced writes the end of the synced log to SYNCED. If that fails, the previous content is
// still true.
func (l *Log) recordSynced() {
	m := l.synced()
	b := binary.BigEndian.AppendUint64(nil, m.segment)
	b = binary.BigEndian.AppendUint64(b, uint64(m.offset))
	b = binary.BigEndian.AppendUint64(b, uint64(m.at.UnixNano()))
	b = append(b, m.boot...)

	_ = writeSummed(l.cfg.FS, filepath.Join(l.cfg.Dir, nameSynced), b)
}

// readSynced returns the content of SYNCED, or the zero value.
func readSynced(files FS, dir string) (m syncedEnd) {
	b, err := readSummed(files, filepath.Join(dir, nameSynced))
	if err != nil || len(b) < 24 {
		return m
	}

	return syncedEnd{
		segment: binary.BigEndian.Uint64(b),
		offset:  int64(binary.BigEndian.Uint64(b[8:])),
		at:      time.Unix(0, int64(binary.BigEndian.Uint64(b[16:]))),
		boot:    string(b[24:]),
	}
}

// removeSynced removes the file SYNCED. Call it before cutting synced data off the log, since the
// file would then be wrong.
func (cfg LogConfig) removeSynced() error {
	return removeIfThere(cfg.FS, filepath.Join(cfg.Dir, nameSynced))
}
