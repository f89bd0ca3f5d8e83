//go:build unix

package files

import (
	"io/fs"
	"syscall"
)

// unlinked reports whether the file has been removed from its directory, so that it is visible only through a mount.
func unlinked(info fs.FileInfo) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && stat.Nlink == 0
}
