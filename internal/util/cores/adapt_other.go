//go:build !linux

package cores

import "context"

// Adapt does nothing, since the gain was measured only on Linux.
func Adapt(context.Context) {}
