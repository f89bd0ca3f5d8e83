package cluster

import "syscall"

// dieWithParent returns attributes that make Linux kill a node when the test process exits, even if
// the test crashes.
func dieWithParent() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
}
