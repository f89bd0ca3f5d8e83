package store

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// inOwnProcess runs the test again in a process of its own, and reports whether this is
// that process.
func inOwnProcess(t *testing.T) bool {
	t.Helper()
	if os.Getenv("TEST_OWN_PROCESS") != "" {
		return true
	}
	cmd := exec.Command(os.Args[0], "-test.run", "^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), "TEST_OWN_PROCESS=1")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v\n%.4000s", err, out)
	}
	return false
}

// leaveSpace limits the address space to so much more than the process has now, as ulimit -v does.
func leaveSpace(t *testing.T, more uint64) {
	t.Helper()
	var pages uint64
	var limit syscall.Rlimit
	statm, err := os.ReadFile("/proc/self/statm")
	if err == nil {
		_, err = fmt.Sscan(string(statm), &pages)
	}
	if err == nil {
		err = syscall.Getrlimit(syscall.RLIMIT_AS, &limit)
	}
	if err == nil {
		limit.Cur = pages*uint64(os.Getpagesize()) + more
		err = syscall.Setrlimit(syscall.RLIMIT_AS, &limit)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestStoresWorkInLimitedAddressSpace(t *testing.T) {
	if !inOwnProcess(t) {
		return
	}
	leaveSpace(t, 2<<30)
	if AddressSpace() > 1<<40 {
		t.Skip("the race detector has taken most of the address space")
	}
	for range 4 {
		s := open(t, t.TempDir())
		checkpoint(t, s, "base", "meta", values(10, 1))
		view, err := s.View()
		if err != nil {
			t.Fatal(err)
		}
		checkpoint(t, s, "base", "meta", values(1000, 2)) // would wait for the View for ever if nothing were reserved
		view.Close()
	}
}

func TestAStateFileWithoutRoomIsNotTakenForDamaged(t *testing.T) {
	if !inOwnProcess(t) {
		return
	}
	dir := t.TempDir()
	s := open(t, dir)
	checkpoint(t, s, "base", "meta", values(10, 1))
	s.Close()
	for range 16 { // so that the share of a state file is more than what is left
		if _, err := syscall.Mmap(-1, 0, 1<<30, syscall.PROT_NONE, syscall.MAP_PRIVATE|syscall.MAP_ANON); err != nil {
			t.Skipf("cannot fill the address space: %v", err)
		}
	}
	leaveSpace(t, 768<<20)
	if got := look(t, dir); len(got.State) != 10 {
		t.Fatalf("%d records", len(got.State))
	}

	path := filepath.Join(dir, nameState)
	if err := os.Truncate(path, 1<<30); err != nil {
		t.Fatal(err)
	}
	_, _, err := openState(path, false)
	if err == nil || isContentError(err) ||
		!strings.Contains(err.Error(), "raise the limit of address space (ulimit -v") {
		t.Errorf("a file that does not fit: %v", err)
	}
}

func TestMapSize(t *testing.T) {
	for space, want := range map[uint64]int{unlimited: largestMap, 4 << 30: 256 << 20, 4e9: 128 << 20, 0: 0} {
		if got := mapSize(space); got != want {
			t.Errorf("of %d bytes %d are reserved, want %d", space, got, want)
		}
	}
}
