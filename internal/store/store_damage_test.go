package store

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// damaged opens a store and reads its state, one of which must say that it is damaged.
func damaged(t *testing.T, dir, how string) {
	t.Helper()
	s, err := Open(Config{Dir: dir, Replicated: true})
	if err == nil {
		err = s.State(func(_, _ []byte) error { return nil })
		s.Close()
	}
	if _, is := errors.AsType[*CorruptError](err); !is {
		t.Errorf("%s: it opens with %v", how, err)
	}
}

// TestStateOfAnyLengthIsDamage cuts the state file to every length up to some pages, and removes
// it. A directory that was used is never taken for a new one.
func TestStateOfAnyLengthIsDamage(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "0")
	s := open(t, dir)
	put(t, s, "one")
	checkpoint(t, s, "base", "meta", map[string][]byte{"a": make([]byte, 10_000)})
	s.Close()
	path := filepath.Join(dir, nameState)
	for size := int64(5 * 4096); size >= 0; size -= 512 {
		if err := os.Truncate(path, size); err != nil {
			t.Fatal(err)
		}
		damaged(t, dir, "cut")
	}
	os.Remove(path)
	damaged(t, dir, "removed")
	os.RemoveAll(filepath.Join(dir, nameLog))
	damaged(t, dir, "removed with the log")
	os.WriteFile(path, []byte("some text"), 0o600)
	damaged(t, dir, "overwritten, and the log removed")
}

// TestWrongFileTypeIsDamage replaces each file by a directory, and each directory by a file.
func TestWrongFileTypeIsDamage(t *testing.T) {
	dir := t.TempDir()
	s := open(t, dir)
	put(t, s, "one")
	checkpoint(t, s, "base", "meta", nil)
	put(t, s, "two")
	if err := s.SetProof([]byte("proof")); err != nil {
		t.Fatal(err)
	}
	s.Close()
	for _, name := range []string{
		nameVersion, nameState, nameProofs, nameUnsynced, nameLog, nameFetch,
		filepath.Join(nameLog, segmentName(1)), filepath.Join(nameLog, baseName(2)),
		filepath.Join(nameLog, segmentName(2)),
	} {
		path := filepath.Join(dir, name)
		os.Rename(path, path+".away") // some are not there
		if name == nameLog || name == nameFetch {
			os.WriteFile(path, nil, 0o600)
		} else {
			os.Mkdir(path, 0o700)
		}
		damaged(t, dir, name)
		if _, err := ReadSample(dir); err != nil {
			t.Errorf("%s: a look at its owner fails with %v", name, err)
		}
		os.Remove(path)
		os.Rename(path+".away", path)
	}
	look(t, dir) // all is back
}

// TestLostDataAreRemembered: an empty store in place of used data reports that until it has
// new data.
func TestLostDataAreRemembered(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "0")
	for _, c := range []struct {
		suffix         string
		urgent, remove bool
		lost           string // afterwards
	}{
		{"1", false, false, ""},
		{"2", true, true, dir + ".aside-2"},
		{"3", false, false, dir + ".aside-2"},
	} {
		s := open(t, dir)
		if err := s.Append(Records([]byte("x")), c.urgent); err != nil {
			t.Fatal(err)
		}
		s.Close()
		if c.remove {
			os.Remove(filepath.Join(dir, nameState))
			damaged(t, dir, "removed")
		}
		if _, err := SetAside(dir, c.suffix); err != nil {
			t.Fatal(err)
		}
		s = open(t, dir)
		if got := s.Recovered().Lost; got != c.lost {
			t.Errorf("after %s: lost %q, want %q", c.suffix, got, c.lost)
		}
		s.Close()
	}
	s := open(t, dir)
	put(t, s, "new data")
	s.Close()
	if s = open(t, dir); s.Recovered().Lost != "" {
		t.Error("lost though there are data")
	}
}

func TestOnlyDataDirectoriesAreVerified(t *testing.T) {
	dir := t.TempDir()
	node := filepath.Join(dir, "data", "0")
	for _, c := range []struct{ dir, says string }{
		{dir, "the directory is empty"},
		{filepath.Join(dir, "nowhere"), "does not exist"},
		{node, ""},
		{filepath.Join(dir, "data"), node},
		{dir, node},
		{filepath.Join(node, nameLog), "other files"},
	} {
		if c.dir == node {
			s := open(t, node)
			put(t, s, "one")
			if _, err := Verify(node); !errors.Is(err, ErrInUse) {
				t.Errorf("in use: %v", err)
			}
			s.Close()
		}
		_, err := Verify(c.dir)
		if (c.says == "") != (err == nil) ||
			err != nil && (!errors.Is(err, ErrNoData) || !strings.Contains(err.Error(), c.says)) {
			t.Errorf("%s: %v, want %q", c.dir, err, c.says)
		}
	}
}
