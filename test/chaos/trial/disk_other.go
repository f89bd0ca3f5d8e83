//go:build !linux

package trial

import (
	"errors"
	"testing"
)

var errNoDisks = errors.New("faults of disks need Linux")

// CanMount returns why nodes cannot have file systems of their own here.
func CanMount(testing.TB) error { return errNoDisks }

func mountDisks(t testing.TB, _ int) string {
	t.Fatal(errNoDisks)
	return ""
}

// HarmDisk fails the test.
func (s *Trial) HarmDisk(string, int) (mend func()) {
	s.t.Fatal(errNoDisks)
	return nil
}
