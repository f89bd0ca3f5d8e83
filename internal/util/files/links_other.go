//go:build !unix

package files

import "io/fs"

func nameless(fs.FileInfo) bool { return false }
