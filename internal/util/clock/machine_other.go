//go:build !linux

package clock

import "time"

// Boot identifies the machine's boot; "" if unknown.
func Boot() string { return "" }

// look reads this machine's clocks, of which there is only the system's here.
func look() Moment { return Moment{Wall: time.Now().UnixNano()} }
