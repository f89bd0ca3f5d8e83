package store

import (
	"os"
	"path/filepath"
	"runtime"
	"testing"
)

// TestCopied: a directory restored from a copy is detected until the node has appended something
// there. An unchanged or moved one is not taken for a copy.
func TestCopied(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("this system does not tell files apart")
	}
	parent := t.TempDir()
	dir, backup := filepath.Join(parent, "data"), filepath.Join(parent, "backup")
	expect := func(what string, copied, used bool) {
		t.Helper()
		s, err := Open(Config{Dir: dir})
		if err != nil {
			t.Fatal(err)
		}
		if s.Recovered().Copied != copied {
			t.Errorf("%s: copied is %v", what, !copied)
		}
		if used {
			if err := s.Append([]Record{Bytes("event")}, true); err != nil {
				t.Fatal(err)
			}
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
	put := func(to, from string) {
		t.Helper()
		if err := os.CopyFS(to, os.DirFS(from)); err != nil {
			t.Fatal(err)
		}
	}
	expect("new", false, true)
	expect("again", false, true)
	put(backup, dir)
	if err := os.Rename(dir, dir+".moved"); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(dir+".moved", dir); err != nil {
		t.Fatal(err)
	}
	expect("moved", false, true)

	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	put(dir, backup)
	expect("put back", true, false)
	expect("still unused", true, true)
	expect("used", false, true)

	old, err := os.ReadFile(filepath.Join(backup, nameInode))
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, nameInode), old, 0o600); err != nil {
		t.Fatal(err)
	}
	expect("written over the files", true, false)
}
