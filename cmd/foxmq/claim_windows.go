package main

import (
	"os"
	"syscall"
)

// signalGroup sends a signal to a child. Windows can only kill it, and leaves the processes that it has started running.
func signalGroup(leader *os.Process, sig syscall.Signal) error { return leader.Signal(sig) }

// ignoreSuspend does nothing, because Ctrl-Z stops no process on Windows.
func ignoreSuspend() {}
