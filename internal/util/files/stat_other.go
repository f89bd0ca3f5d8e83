//go:build !unix

package files

import (
	"io/fs"
	"os"
)

// inheritOwner does nothing: new files get their access rights from the directory.
func inheritOwner(*os.File, string) {}

func unlinked(fs.FileInfo) bool { return false }
