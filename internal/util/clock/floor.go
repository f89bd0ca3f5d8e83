package clock

import (
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"

	"github.com/foxmq/foxmq/internal/util/files"
)

// floorFile has an event time that the cluster had reached before it was restored.
const floorFile = "CLOCK-FLOOR"

func encodeFloor(eventTime int64) string {
	number := fmt.Sprint(eventTime)
	return fmt.Sprintf("%s %08x\n", number, crc32.ChecksumIEEE([]byte(number)))
}

// Floor returns the event time that the cluster must not fall below after a restore, or 0.
func (c *Clock) Floor() int64 { return ReadFloor(c.cfg.Dir) }

// WriteFloor sets the Floor of a directory's clocks.
func WriteFloor(dir string, eventTime int64) error {
	path := filepath.Join(dir, floorFile)
	return files.Write(files.File{Path: path, Data: []byte(encodeFloor(eventTime)), Mode: 0o600})
}

// ReadFloor returns what WriteFloor has written, or 0 if that is missing or damaged.
func ReadFloor(dir string) (eventTime int64) {
	if dir == "" {
		return 0
	}

	content, _ := os.ReadFile(filepath.Join(dir, floorFile)) // no content fails the check below
	_, _ = fmt.Sscan(string(content), &eventTime)
	if string(content) != encodeFloor(eventTime) {
		return 0
	}
	return eventTime
}
