package store

import "syscall"

// AddressSpace returns how many bytes the process may map, as ulimit -v or systemd's LimitAS
// set it.
func AddressSpace() uint64 {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_AS, &limit) != nil {
		return unlimited
	}
	return limit.Cur
}
