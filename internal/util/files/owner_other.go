//go:build !unix

package files

import "os"

// inheritOwner does nothing: new files get their access rights from the directory.
func inheritOwner(*os.File, string) {}
