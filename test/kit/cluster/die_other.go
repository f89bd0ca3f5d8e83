//go:build !linux

package cluster

import "syscall"

// dieWithParent returns nil, because only Linux can kill a child when its parent dies.
func dieWithParent() *syscall.SysProcAttr { return nil }
