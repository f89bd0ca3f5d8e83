package clock

import (
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/util/files"
)

// anchor records the cluster's time and the computer's uptime at one moment. It is valid until the
// computer reboots.
type anchor struct {
	boot   string
	uptime int64
	time   int64
	lead   int64 // see Reading.Lead
}

// at returns the cluster's time at a later moment; ok is false if the computer has rebooted since.
func (a anchor) at(now Moment) (time int64, ok bool) {
	if a.boot == "" || a.boot != now.Boot || now.Uptime < a.uptime {
		return 0, false
	}
	return a.time + now.Uptime - a.uptime, true
}

// encode returns the content of the clock file, which stores the anchor: one line that ends with
// a checksum.
func (a anchor) encode() string {
	line := fmt.Sprintf("%s %d %d", a.boot, a.uptime, a.time)
	if a.lead != 0 {
		line += fmt.Sprintf(" %d", a.lead)
	}
	return fmt.Sprintf("%s %08x\n", line, crc32.ChecksumIEEE([]byte(line)))
}

func (c *Config) path() string { return filepath.Join(c.Dir, "CLOCK") }

var errAnchor = errors.New("malformed clock file")

func decodeAnchor(content string) (a anchor, err error) {
	fields := []any{&a.boot, &a.uptime, &a.time}
	if len(strings.Fields(content)) > len(fields)+1 {
		fields = append(fields, &a.lead)
	}
	if _, err := fmt.Sscan(content, fields...); err != nil {
		return anchor{}, fmt.Errorf("%w: %w", errAnchor, err)
	}
	if strings.TrimSpace(content)+"\n" != a.encode() {
		return anchor{}, errAnchor
	}
	return a, nil
}

// readAnchor returns the content of the clock file, or zeros if that is missing or invalid.
func (c *Config) readAnchor() (a anchor) {
	if c.Dir == "" {
		return a
	}

	content, err := os.ReadFile(c.path())
	if err == nil {
		a, err = decodeAnchor(string(content))
	}
	if files.UnlessMissing(err) != nil {
		c.Logger.Debug("clock file ignored", zap.String("file", c.path()), zap.Error(err))
	}
	return a
}

// write writes the clock file, unless no directory is configured or the operating system does not
// report its uptime. After a failure, Run tries again.
func (c *Clock) write() {
	c.mu.Lock()
	a := c.anchor
	c.mu.Unlock()
	if c.cfg.Dir == "" || a.boot == "" {
		return
	}
	err := files.Write(files.File{Path: c.cfg.path(), Data: []byte(a.encode()), Mode: 0o600})
	if err != nil && !c.unwritten {
		c.cfg.Logger.Warn("cannot write clock file", zap.Error(err))
	}
	c.unwritten = err != nil
}
