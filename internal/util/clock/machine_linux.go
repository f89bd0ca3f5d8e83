package clock

import (
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Boot returns the ID of the machine's present boot, or "" if it is unknown. Containers share the
// ID of their host.
func Boot() string {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(id))
}

// uptimeID identifies the source of the uptime: the boot and the time namespace, since a container
// may have its own uptime. Both are constant for a process.
var uptimeID = sync.OnceValue(func() string {
	boot := Boot()
	if boot == "" {
		return ""
	}
	namespace, _ := os.Readlink("/proc/self/ns/time") // "" before Linux 5.6
	return boot + namespace
})

func readMachine() Moment {
	now := Moment{Wall: time.Now().UnixNano()}
	var uptime unix.Timespec
	if boot := uptimeID(); boot != "" && unix.ClockGettime(unix.CLOCK_BOOTTIME, &uptime) == nil {
		now.Boot, now.Uptime = boot, uptime.Nano()
	}
	return now
}
