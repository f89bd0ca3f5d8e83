//go:build unix

package files

import (
	"os"
	"path/filepath"
	"syscall"
)

// give gives a file that root writes to the owner of the one that it replaces, or else of the directory: a node that runs as
// another user must read what an administrator adds to its configuration. Where root may not do that, the file stays root's.
func give(f *os.File, path string) {
	if os.Geteuid() != 0 {
		return
	}
	like, err := os.Stat(path)
	if err != nil {
		like, err = os.Stat(filepath.Dir(path))
	}
	if err != nil {
		return
	}
	if owner, ok := like.Sys().(*syscall.Stat_t); ok {
		_ = f.Chown(int(owner.Uid), int(owner.Gid))
	}
}
