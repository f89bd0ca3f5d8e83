//go:build !unix

package files

import (
	"io/fs"
	"os"
	"path/filepath"
)

// inheritOwner does nothing: new files get their access rights from the directory.
func inheritOwner(*os.File, string) {}

func inheritReaders(*os.File, string) fs.FileMode { return 0 }

// InheritOwners does nothing, as inheritOwner.
func InheritOwners(string) error { return nil }

func unlinked(fs.FileInfo) bool { return false }

// SameDevice reports whether two existing paths are on one volume.
func SameDevice(a, b string) bool {
	return filepath.VolumeName(RealPath(a)) == filepath.VolumeName(RealPath(b))
}
