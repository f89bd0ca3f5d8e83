//go:build unix

package files

import (
	"os"
	"path/filepath"
	"syscall"
)

// inheritOwner gives a file that root writes the owner of the file that it replaces, or else of the directory. A node that runs as
// another user must be able to read what an administrator adds to its configuration. If that fails, root stays the owner.
func inheritOwner(f *os.File, path string) {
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
