package cluster

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"syscall"
)

// Freeze stops a process until it gets SIGCONT.
//
// Linux gives a process's SIGSTOP to one thread, which then stops the others. While that thread
// waits for a busy disk, they keep running. So each thread gets a signal of its own.
func Freeze(pid int) error {
	threads, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", pid))
	if err != nil {
		return err
	}

	for _, thread := range threads {
		id, err := strconv.Atoi(thread.Name())
		if err != nil {
			return err
		}

		err = syscall.Tgkill(pid, id, syscall.SIGSTOP)
		if err != nil && !errors.Is(err, syscall.ESRCH) { // a thread may have ended
			return err
		}
	}
	return nil
}
