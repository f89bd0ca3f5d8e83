//go:build unix

package main

import (
	"os"
	"syscall"
)

// signalGroup sends a signal to the process group of a child. The signal 0 only tests whether the group exists.
func signalGroup(leader *os.Process, sig syscall.Signal) error { return syscall.Kill(-leader.Pid, sig) }
