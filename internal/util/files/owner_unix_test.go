//go:build unix

package files

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

func TestFilesOfRootBelongToTheDirectorysOwner(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give files away")
	}
	dir := t.TempDir()
	old := filepath.Join(dir, "old")
	if err := os.WriteFile(old, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Chown(old, 3, 4); err != nil {
		t.Fatal(err)
	}
	if err := os.Chown(dir, 1, 2); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string][2]uint32{"new": {1, 2}, "old": {3, 4}} {
		path := filepath.Join(dir, name)
		if err := Write(File{path, []byte("secret"), 0o600}); err != nil {
			t.Fatal(err)
		}
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		if s := info.Sys().(*syscall.Stat_t); s.Uid != want[0] || s.Gid != want[1] || info.Mode().Perm() != 0o600 {
			t.Errorf("%s belongs to %d:%d with mode %v", name, s.Uid, s.Gid, info.Mode())
		}
	}
}

func TestAFileThatRootSharesWithAGroupStaysShared(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give files away")
	}
	for _, c := range []struct {
		group        int
		before, want os.FileMode
	}{{4, 0o640, 0o640}, {4, 0o600, 0o600}, {4, 0o644, 0o600}, {0, 0o640, 0o600}} {
		path := filepath.Join(t.TempDir(), "key")
		err := errors.Join(
			os.WriteFile(path, nil, 0o600),
			os.Chmod(path, c.before),
			os.Chown(path, 0, c.group),
			Write(File{path, []byte("secret"), 0o600}),
		)
		if err != nil {
			t.Fatal(err)
		}

		if info, err := os.Stat(path); err != nil || info.Mode().Perm() != c.want {
			t.Errorf("%+v: %v, %v", c, info, err)
		}
	}
}

func TestRootGivesATreeToItsOwnerAndFollowsNoLink(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give files away")
	}
	dir, outside := t.TempDir(), t.TempDir()
	nested := filepath.Join(dir, "log", "segment")
	err := errors.Join(
		os.Mkdir(filepath.Dir(nested), 0o700),
		os.WriteFile(nested, nil, 0o600),
		os.Symlink(outside, filepath.Join(dir, "link")),
		os.Chown(dir, 1, 2),
		InheritOwners(dir),
	)
	if err != nil {
		t.Fatal(err)
	}

	for path, want := range map[string]uint32{nested: 1, filepath.Dir(nested): 1, outside: 0} {
		info, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		if got := info.Sys().(*syscall.Stat_t).Uid; got != want {
			t.Errorf("%s belongs to %d, want %d", path, got, want)
		}
	}
}
