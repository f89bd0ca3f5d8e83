// Package buildinfo reports the version of the program.
package buildinfo

import (
	"cmp"
	"regexp"
	"runtime/debug"
	"strings"
	"sync"
)

const module = "github.com/foxmq/foxmq"

// Stamped is the version that was set with linker flags when the program was built, or "". It must
// be set before the first call of Version.
var Stamped string

// Version returns the stamped version, or else Release with the commit if that is known, as in
// 1.2.3+0123456789ab. Uncommitted changes add ".dirty".
func Version() string { return cmp.Or(Stamped, unstamped()) }

var unstamped = sync.OnceValue(func() string {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return Release
	}
	return versionOf(info)
})

// versionOf takes the commit from the version that Go gave the FoxMQ module. The build's VCS
// settings are of no use: where FoxMQ is a library, they describe the embedding program.
func versionOf(info *debug.BuildInfo) string {
	version, dirty := strings.CutSuffix(moduleVersion(info), "+dirty")

	// An untagged commit has a pseudo-version, which ends in its time and 12 digits of its hash.
	var details []string
	if match := regexp.MustCompile(`\d{14}-([0-9a-f]{12})$`).FindStringSubmatch(version); match != nil {
		details = append(details, match[1])
	}
	if dirty {
		details = append(details, "dirty")
	}

	if len(details) == 0 {
		return Release
	}
	return Release + "+" + strings.Join(details, ".")
}

// moduleVersion returns the version of the FoxMQ module or of its replacement, or "".
func moduleVersion(info *debug.BuildInfo) string {
	for _, m := range append(info.Deps, &info.Main) {
		if m.Path == module {
			return cmp.Or(m.Replace, m).Version
		}
	}
	return ""
}
