//go:build !unix

package files

import "io/fs"

func unlinked(fs.FileInfo) bool { return false }
