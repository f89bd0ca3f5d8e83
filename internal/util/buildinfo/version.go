// Package buildinfo knows the version of the program.
package buildinfo

import (
	"runtime/debug"
	"sync"
)

const module = "github.com/foxmq/foxmq"

// Stamped is what the linker wrote into the command, if anything. It is set before anybody asks.
var Stamped string

// Version returns the version: the stamped one, or that of the module which the program was built from.
func Version() string {
	if Stamped != "" {
		return Stamped
	}
	return ofModule()
}

var ofModule = sync.OnceValue(func() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "unknown"
	}
	found := "unknown"
	for _, m := range append(info.Deps, &info.Main) {
		if m.Path == module && m.Version != "" {
			found = m.Version
		}
	}
	return found
})
