//go:build darwin || freebsd || linux

package store

import "syscall"

// diskFree returns the free bytes of dir's file system, or -1 if unknown.
func diskFree(dir string) int64 {
	var s syscall.Statfs_t
	if err := syscall.Statfs(dir, &s); err != nil {
		return -1
	}
	return int64(s.Bavail) * int64(s.Bsize) //nolint:unconvert // the type is not the same everywhere
}
