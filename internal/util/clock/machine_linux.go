package clock

import (
	"os"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Boot identifies the machine's boot; "" if unknown. Containers have that of their machine.
func Boot() string {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(id))
}

// counting is Boot with the time namespace, since a container may have its own uptime. Both are constant for a process.
var counting = sync.OnceValue(func() string {
	boot := Boot()
	if boot == "" {
		return ""
	}
	namespace, _ := os.Readlink("/proc/self/ns/time") // "" before Linux 5.6
	return boot + namespace
})

// look reads this machine's clocks.
func look() Moment {
	now := Moment{Wall: time.Now().UnixNano()}
	var uptime unix.Timespec
	if boot := counting(); boot != "" && unix.ClockGettime(unix.CLOCK_BOOTTIME, &uptime) == nil {
		now.Boot, now.Uptime = boot, uptime.Nano()
	}
	return now
}
