//go:build !linux

package cores

import "context"

// Adapt does nothing, since only Linux is known to let a thread wait for the process's processor time.
func Adapt(context.Context) {}
