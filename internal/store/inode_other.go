//go:build !linux

package store

import "os"

// inodeID returns "", since this system cannot identify files.
func inodeID(*os.File) string { return "" }
