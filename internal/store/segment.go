package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// The format of a segment; see docs/internals/disk.md. Magic, version and checksum have the
// same offsets in all versions, so that a damaged header is not mistaken for the header of
// another version.
const (
	segmentMagic   = "FoxMQlog"
	segmentVersion = 1
	headerSize     = 32 // magic, u32 version, u64 number, u64 size of the segment before it, u32 checksum of these
	frameSize      = 8  // u32 checksum, u32 length
)

// maxRecord limits a record in bytes. The largest possible event is smaller.
const maxRecord = 18 << 20

// ErrVersion is wrapped by errors about files in an unsupported format.
var ErrVersion = errors.New("unknown format version")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// CorruptError means that a file no longer contains the data that was written to it. A bad record
// in a segment counts as corrupt only if intact records follow it; otherwise a crash merely
// interrupted the last write.
type CorruptError struct {
	Path    string
	Segment uint64 // 0 if the file is not a segment
	Offset  int64  // byte offset of the damage; the segment is intact up to there
	What    string // describes the damage
}

func isCorrupt(err error) bool {
	_, ok := errors.AsType[*CorruptError](err)
	return ok
}

func (e *CorruptError) Error() string {
	if e.Segment == 0 {
		return fmt.Sprintf("%s is corrupt: %s", e.Path, e.What)
	}
	return fmt.Sprintf("%s is corrupt at byte %d: %s", e.Path, e.Offset, e.What)
}

// Hint tells the operator what to do about the damage if no peer has the data.
func (e *CorruptError) Hint() string {
	dir := filepath.Dir(e.Path)
	if filepath.Base(dir) == nameLog {
		dir = filepath.Dir(dir)
	}
	if e.Segment == 0 {
		return fmt.Sprintf("restore a backup of %s, or move it away to begin without it", dir)
	}
	return fmt.Sprintf(
		"restore a backup of %s, or go on without what was written after the damage: foxmq log repair %s",
		dir, dir,
	)
}

const (
	logSuffix  = ".log"
	baseSuffix = ".base"
)

func segmentName(number uint64) string { return fmt.Sprintf("%08d", number) + logSuffix }

func baseName(number uint64) string { return fmt.Sprintf("%08d", number) + baseSuffix }

// numbered returns the number in a file name; ok is false if the name is not in canonical form.
func numbered(name, suffix string) (uint64, bool) {
	digits, ok := strings.CutSuffix(filepath.Base(name), suffix)
	if !ok {
		return 0, false
	}
	n, err := strconv.ParseUint(digits, 10, 64)
	return n, err == nil && n > 0 && fmt.Sprintf("%08d", n) == digits
}

// appendHeader appends a segment's header. The argument prior is the number of valid bytes in the
// previous segment. Any further bytes there are left over from a failed Append.
func appendHeader(dst []byte, number uint64, prior int64) []byte {
	start := len(dst)
	dst = append(dst, segmentMagic...)
	dst = binary.BigEndian.AppendUint32(dst, segmentVersion)
	dst = binary.BigEndian.AppendUint64(dst, number)
	dst = binary.BigEndian.AppendUint64(dst, uint64(prior))
	return binary.BigEndian.AppendUint32(dst, crc32.Checksum(dst[start:], castagnoli))
}

// parseHeader returns the number of valid bytes in the previous segment. The error wraps ErrVersion
// if the version differs.
func parseHeader(b []byte, number uint64) (prior int64, err error) {
	if len(b) < headerSize || string(b[:len(segmentMagic)]) != segmentMagic {
		return 0, errors.New("no header")
	}
	if crc32.Checksum(b[:headerSize-4], castagnoli) != binary.BigEndian.Uint32(b[headerSize-4:]) {
		return 0, errors.New("the header's checksum is wrong")
	}

	if v := binary.BigEndian.Uint32(b[8:]); v != segmentVersion {
		return 0, fmt.Errorf("%w %d: this program reads version %d only", ErrVersion, v, segmentVersion)
	}
	if n := binary.BigEndian.Uint64(b[12:]); n != number {
		return 0, fmt.Errorf("the header is that of segment %d", n)
	}

	prior = int64(binary.BigEndian.Uint64(b[20:]))
	if prior < 0 {
		return 0, errors.New("the previous segment's size in the header is out of range")
	}
	return prior, nil
}

// appendRecord appends a record with its checksum and length. The checksum is valid only at the
// given segment and offset.
func appendRecord(dst []byte, number uint64, offset int64, record Record) []byte {
	start := len(dst)
	dst = append(dst, make([]byte, frameSize)...)
	dst = record.Append(dst)

	// Fill in the length first, because the checksum covers it.
	binary.BigEndian.PutUint32(dst[start+4:], uint32(len(dst)-start-frameSize))
	binary.BigEndian.PutUint32(dst[start:], checksum(number, offset, dst[start+4:]))
	return dst
}

// checksum covers a record's length and bytes. It also covers the segment and offset, so that an
// old record in a disk block that the file system has reused is not mistaken for a new record.
func checksum(number uint64, offset int64, framed []byte) uint32 {
	const spread = 2654435761
	return crc32.Update(uint32(offset)+uint32(number)*spread, castagnoli, framed)
}

// listNumbered returns the numbers of a directory's segments or bases in ascending order.
func listNumbered(files FS, dir, suffix string) (numbers []uint64, err error) {
	names, err := files.List(dir)
	for _, name := range names {
		if n, ok := numbered(name, suffix); ok {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	return numbers, err
}
