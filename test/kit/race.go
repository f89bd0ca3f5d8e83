package kit

import (
	"runtime/debug"
	"slices"
)

// RaceDetector reports whether the test was built with -race, which changes how much memory the
// code takes.
func RaceDetector() bool {
	build, ok := debug.ReadBuildInfo()
	return ok && slices.Contains(build.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
}
