//go:build !linux && !darwin

package clock

import "time"

const knowsSuspensions = false

// suspended returns 0, since suspensions are unknown on this system.
func suspended() time.Duration { return 0 }
