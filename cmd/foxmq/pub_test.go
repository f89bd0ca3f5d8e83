package main

import (
	"io"
	"path/filepath"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/test/kit"
)

func TestPubWithoutLinesStillNeedsAServer(t *testing.T) {
	args := []string{"pub", "a", "-l", "-q", "1", "--unix", filepath.Join(t.TempDir(), "absent")}
	code := run(kit.Context(t), args, stdio{strings.NewReader(""), io.Discard, io.Discard})
	if code == exitOK || code == exitUsage {
		t.Errorf("exit %d, want a failure to connect", code)
	}
}
