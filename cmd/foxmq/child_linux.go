package main

import "syscall"

// childAttributes gives a child its own process group, so that Ctrl-C reaches only this process,
// which then stops the child. It also makes the kernel kill the child if this process dies for
// any reason.
func childAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
