package store

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"path/filepath"
)

// The format of a base file, which holds a checkpoint's consensus snapshot: a header and the data.
const (
	baseMagic      = "FoxMQbas"
	baseVersion    = 1
	baseOfFirst    = 2  // same format as baseVersion; also marks the log before the base's segment as obsolete
	baseHeaderSize = 32 // magic, u32 version, u64 segment, u64 length, u32 checksum of these and the data
)

// WriteBase writes and syncs the base of a segment: the consensus snapshot of the checkpoint whose
// log begins with that segment. If dropOld is set, the base marks the log before it as obsolete.
func (l *Log) WriteBase(segment uint64, base []byte) error {
	version := uint32(baseVersion)
	if l.dropOld {
		version = baseOfFirst
	}
	head := baseHeader(version, segment, base)
	return writeFile(l.cfg.FS, filepath.Join(l.cfg.Dir, baseName(segment)), head, base)
}

// WriteFirstBase writes the base of a checkpoint that makes the log before it obsolete. Neither
// Trim nor OpenLog keeps any of that log.
func (l *Log) WriteFirstBase(segment uint64, base []byte) error {
	l.dropOld = true
	return l.WriteBase(segment, base)
}

func baseHeader(version uint32, segment uint64, base []byte) []byte {
	head := append(make([]byte, 0, baseHeaderSize), baseMagic...)
	head = binary.BigEndian.AppendUint32(head, version)
	head = binary.BigEndian.AppendUint64(head, segment)
	head = binary.BigEndian.AppendUint64(head, uint64(len(base)))

	sum := crc32.Checksum(head, castagnoli)
	sum = crc32.Update(sum, castagnoli, base)
	return binary.BigEndian.AppendUint32(head, sum)
}

// ReadBase returns the base of a segment. Damage is a *CorruptError; if there is no base, the error
// wraps fs.ErrNotExist.
func (l *Log) ReadBase(segment uint64) ([]byte, error) {
	base, _, err := readBase(l.cfg.FS, filepath.Join(l.cfg.Dir, baseName(segment)), segment)
	return base, err
}

// readBase reads and verifies a base, and reports whether it marks the log before it as obsolete.
func readBase(files FS, path string, segment uint64) (base []byte, first bool, err error) {
	all, err := readFile(files, path)
	if err != nil {
		return nil, false, fmt.Errorf("read a checkpoint's base: %w", err)
	}
	if len(all) < baseHeaderSize || string(all[:len(baseMagic)]) != baseMagic {
		return nil, false, &CorruptError{Path: path, What: "no header"}
	}

	base = all[baseHeaderSize:]
	sum := crc32.Checksum(all[:baseHeaderSize-4], castagnoli)
	sum = crc32.Update(sum, castagnoli, base)
	if sum != binary.BigEndian.Uint32(all[baseHeaderSize-4:]) {
		return nil, false, &CorruptError{Path: path, What: "wrong checksum"}
	}

	version := binary.BigEndian.Uint32(all[8:])
	if version != baseVersion && version != baseOfFirst {
		return nil, false, fmt.Errorf("%s: %w %d: this program reads versions %d and %d only",
			path, ErrVersion, version, baseVersion, baseOfFirst)
	}
	if string(all[:baseHeaderSize]) != string(baseHeader(version, segment, base)) {
		return nil, false, &CorruptError{Path: path, What: "its header has the wrong segment number or length"}
	}
	return base, version == baseOfFirst, nil
}
