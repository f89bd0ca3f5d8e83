// Package buildinfo reports the version of the program.
package buildinfo

import (
	"cmp"
	"runtime/debug"
	"sync"
)

const module = "github.com/foxmq/foxmq"

// Stamped is the version that was set with linker flags when the program was built, or "". It must
// be set before the first call of Version.
var Stamped string

// Version returns the stamped version, or else the version of the FoxMQ module that the program was
// built from.
func Version() string { return cmp.Or(Stamped, ofModule()) }

var ofModule = sync.OnceValue(func() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "unknown"
	}
	for _, m := range append(info.Deps, &info.Main) {
		if m.Path == module && m.Version != "" {
			return m.Version
		}
	}
	return "unknown"
})
