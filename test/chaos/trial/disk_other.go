//go:build !linux

package trial

import (
	"errors"
	"testing"
)

var errNoDisks = errors.New("faults of disks need Linux")

// CanMount always returns an error, because nodes can have their own file systems only on Linux.
func CanMount(testing.TB) error { return errNoDisks }

func mountDisks(t testing.TB, _ int) string {
	t.Fatal(errNoDisks)
	return ""
}

// HarmDisk fails the test, because disk faults need Linux.
func (tr *Trial) HarmDisk(string, int) (mend func()) {
	tr.t.Fatal(errNoDisks)
	return nil
}
