package store

import (
	"fmt"
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

// stableInodes lists the file systems on which a file keeps its inode number. On others, such as
// shared folders of virtual machines, it may change after a restart, and the node would wrongly
// conclude that its data directory was restored from a copy.
var stableInodes = []uint32{
	unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC, unix.F2FS_SUPER_MAGIC, unix.TMPFS_MAGIC,
	unix.OVERLAYFS_SUPER_MAGIC, zfsMagic,
}

const zfsMagic = 0x2fc12fc1

// inodeID identifies the file by its inode number and, since those numbers are reused, by its
// creation time. It returns "" if the system does not report stable values.
func inodeID(f *os.File) string {
	var fs unix.Statfs_t
	if unix.Fstatfs(int(f.Fd()), &fs) != nil || !slices.Contains(stableInodes, uint32(fs.Type)) {
		return ""
	}
	var s unix.Statx_t
	if unix.Statx(int(f.Fd()), "", unix.AT_EMPTY_PATH, unix.STATX_INO|unix.STATX_BTIME, &s) != nil {
		return ""
	}
	return fmt.Sprintf("%d %d.%09d\n", s.Ino, s.Btime.Sec, s.Btime.Nsec)
}
