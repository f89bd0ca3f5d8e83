//go:build !linux

package clock

import "time"

// Boot returns "", since the ID of the machine's boot is unknown on this system.
func Boot() string { return "" }

// readMachine reads the system's clock. The uptime is unknown on this system.
func readMachine() Moment { return Moment{Wall: time.Now().UnixNano()} }
