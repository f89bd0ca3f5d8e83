package store

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// TestVersionKeepsOldProgramsOut: release 0.1.0 compares the file byte for byte with "foxmq
// data 1" and a line feed, so it has that exactly while that release may open the directory.
func TestVersionKeepsOldProgramsOut(t *testing.T) {
	dir := t.TempDir()
	s, err := Open(Config{Dir: dir, Level: 6})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = s.Close() }()
	for _, step := range []struct {
		what string
		do   func() error
		says string
	}{
		{"new", func() error { return nil }, "foxmq data 1\n"},
		{"a word given", func() error { return s.SetLevel(6) }, "foxmq data 2, level 6\n"},
		{"moved, too", func() error { return s.SetMoved(true) }, "foxmq data 2, level 6, moved\n"},
		{"in a later epoch", func() error { return s.SetEpoch(true) }, "foxmq data 2, level 6, moved, epoch\n"},
		{"in the first one", func() error { return s.SetEpoch(false) }, "foxmq data 2, level 6, moved\n"},
		{"the word lapsed", func() error { return s.SetLevel(1) }, "foxmq data 2, moved\n"},
		{"moved back", func() error { return s.SetMoved(false) }, "foxmq data 1\n"},
	} {
		if err := step.do(); err != nil {
			t.Fatalf("%s: %v", step.what, err)
		}
		got, err := os.ReadFile(filepath.Join(dir, "VERSION"))
		if err != nil || string(got) != step.says {
			t.Errorf("%s: VERSION says %q, %v, want %q", step.what, got, err, step.says)
		}
		v, err := readVersion(dir)
		if err != nil || v != s.version {
			t.Errorf("%s: read as %+v, %v", step.what, v, err)
		}
	}
}

func TestDirectoriesOfLaterProgramsAreRefused(t *testing.T) {
	for _, c := range []struct{ version, names string }{
		{"foxmq data 2, level 7\n", "level 7"},
		{"foxmq data 3\n", "format 3"},
		{"foxmq data 2, level x\n", "format 2, level x"},
		{"something else\n", "not written by foxmq"},
	} {
		dir := t.TempDir()
		path := filepath.Join(dir, "VERSION")
		if err := os.WriteFile(path, []byte(c.version), 0o600); err != nil {
			t.Fatal(err)
		}
		s, err := Open(Config{Dir: dir, Level: 6})
		if err == nil {
			_ = s.Close()
		}
		if err == nil || !strings.Contains(err.Error(), c.names) {
			t.Errorf("%q: %v", c.version, err)
		}
		if got, _ := os.ReadFile(path); string(got) != c.version {
			t.Errorf("%q became %q", c.version, got)
		}
	}
}
