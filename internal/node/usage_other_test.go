//go:build !unix

package node_test

import "time"

// processorTime is not available on this system.
func processorTime() time.Duration { return 1 }
