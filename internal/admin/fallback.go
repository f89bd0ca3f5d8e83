package admin

import (
	"os"
	"path/filepath"
	"strings"
)

// FallbackFile is the file in a data directory with the address that its node listens on because [DefaultAddr] was taken.
const FallbackFile = "admin-fallback"

// LocalAddr returns where to ask the nodes with these data directories, if nobody has chosen an address. That is [DefaultAddr],
// unless all of them have found it taken.
func LocalAddr(dataDirs []string) string {
	addr := DefaultAddr
	for i, dir := range dataDirs {
		noted, err := os.ReadFile(filepath.Join(dir, FallbackFile))
		if err != nil {
			return DefaultAddr
		}
		if i == 0 {
			addr = strings.TrimSpace(string(noted))
		}
	}
	return addr
}
