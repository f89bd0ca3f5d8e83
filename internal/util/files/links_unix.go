//go:build unix

package files

import (
	"io/fs"
	"syscall"
)

// nameless reports whether the file has no name any more where it is stored, so that it is visible only through a
// mount.
func nameless(info fs.FileInfo) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && stat.Nlink == 0
}
