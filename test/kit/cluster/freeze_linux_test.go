package cluster

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"unsafe"

	"github.com/foxmq/foxmq/test/kit"
)

const hangVariable = "FOXMQ_TEST_HANG"

// Only while packages are initialized is it certain that code runs on the main thread.
func init() {
	if os.Getenv(hangVariable) != "" {
		hang()
	}
}

// hang makes its thread wait as it would for a disk, where SIGSTOP does not wake it. The parent of
// a vfork waits in that way until its child exits, and this child first waits for its input to end.
func hang() {
	var one byte
	child, _, _ := syscall.RawSyscall(syscall.SYS_CLONE, syscall.CLONE_VFORK|uintptr(syscall.SIGCHLD), 0, 0)
	if child == 0 {
		// The child has none of the runtime's other threads, so any ordinary call could wait for ever.
		_, _, _ = syscall.RawSyscall(syscall.SYS_WRITE, 1, uintptr(unsafe.Pointer(&one)), 1)
		_, _, _ = syscall.RawSyscall(syscall.SYS_READ, 0, uintptr(unsafe.Pointer(&one)), 1)
		_, _, _ = syscall.RawSyscall(syscall.SYS_EXIT_GROUP, 0, 0, 0)
	}

	_, _ = syscall.Wait4(int(child), nil, 0, nil)
	syscall.Exit(0)
}

// threadStates returns a letter for each thread: D waits as for a disk, and T is stopped.
func threadStates(pid int) (states string) {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid))
	for _, file := range files {
		stat, _ := os.ReadFile(file)
		if _, rest, ok := strings.Cut(string(stat), ") "); ok {
			states += rest[:1]
		}
	}
	return states
}

func TestFreezeStopsTheOtherThreadsWhileOneHangs(t *testing.T) {
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), hangVariable+"=1")
	input, err := cmd.StdinPipe()
	kit.Must(t, err)
	said, err := cmd.StdoutPipe()
	kit.Must(t, err)

	kit.Must(t, cmd.Start())
	t.Cleanup(func() {
		_ = input.Close()
		_ = cmd.Process.Signal(syscall.SIGCONT)
		_ = cmd.Wait()
	})

	_, err = said.Read(make([]byte, 1))
	kit.Must(t, err)

	kit.Must(t, Freeze(cmd.Process.Pid))
	kit.Await(t, "the other threads to stop", func() bool {
		states := threadStates(cmd.Process.Pid)
		return len(states) > 1 && strings.ReplaceAll(states, "T", "") == "D"
	})
}
