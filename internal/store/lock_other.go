//go:build !(darwin || dragonfly || freebsd || linux || netbsd || openbsd)

package store

import "os"

// largestMap is 0, so that bbolt chooses the size of the state file's memory map. On Windows the
// file would grow to the map's size at once.
const largestMap = 0

// lockFile does nothing on this system. bbolt's own lock on the state file keeps other
// processes out.
func lockFile(*os.File) error { return nil }

// unlockFile does nothing; closing the file is enough.
func unlockFile(*os.File) {}
