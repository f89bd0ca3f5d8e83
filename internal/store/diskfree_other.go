//go:build !(darwin || freebsd || linux)

package store

// diskFree returns the free bytes of dir's file system, or -1 if unknown.
func diskFree(string) int64 { return -1 }
