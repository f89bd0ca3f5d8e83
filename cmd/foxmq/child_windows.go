package main

import (
	"os"
	"syscall"
)

// childAttributes gives a child a process group of its own, so that Ctrl-C reaches this process
// alone, which then stops the child.
func childAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{CreationFlags: syscall.CREATE_NEW_PROCESS_GROUP}
}

// signalGroup sends a signal to a child. Windows can only kill it, and leaves the processes that it
// has started running.
func signalGroup(leader *os.Process, sig syscall.Signal) error { return leader.Signal(sig) }

// guardGroup does nothing, because Windows cannot kill a process group.
func guardGroup(*os.Process) (dismiss func()) { return func() {} }

// ignoreSuspend does nothing, because Ctrl-Z stops no process on Windows.
func ignoreSuspend() {}
