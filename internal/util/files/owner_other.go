//go:build !unix

package files

import "os"

// give does nothing: new files get their access rights from the directory.
func give(*os.File, string) {}
