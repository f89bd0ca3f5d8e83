//go:build !linux

package cores

import (
	"context"
	"time"
)

// Adapt does nothing, since the gain was measured only on Linux.
func Adapt(context.Context) {}

// Used returns 0, which means that the processor time is not known.
func Used() time.Duration { return 0 }
