//go:build unix && !linux

package files

import "os"

// copyACL knows only the ACLs of Linux.
func copyACL(*os.File, string) (found bool, _ error) { return false, nil }
