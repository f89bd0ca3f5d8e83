//go:build unix && !linux

package cluster

import "syscall"

// Freeze stops a process until it gets SIGCONT.
func Freeze(pid int) error { return syscall.Kill(pid, syscall.SIGSTOP) }
