//go:build unix

package main

import (
	"os"
	"os/signal"
	"syscall"
)

// signalGroup sends a signal to the process group of a child. The signal 0 only tests whether the
// group exists.
func signalGroup(leader *os.Process, sig syscall.Signal) error { return syscall.Kill(-leader.Pid, sig) }

// ignoreSuspend makes Ctrl-Z do nothing. Ctrl-Z would stop only this process, and the child would
// keep running after the claim has expired. The signal is handled and dropped: if it were ignored,
// the child would ignore it too.
func ignoreSuspend() { signal.Notify(make(chan os.Signal, 1), syscall.SIGTSTP) }
