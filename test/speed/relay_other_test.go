//go:build !linux

package speed

import (
	"errors"
	"testing"
)

func startRelay(t *testing.T, _ link, _ []host) {
	t.Fatal("delay, jitter and loss between hosts need Linux")
}

func runRelay(string) error { return errors.ErrUnsupported }

func thinTrials([]string) []trial { return nil }
