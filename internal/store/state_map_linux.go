package store

import (
	"syscall"

	"go.etcd.io/bbolt"
)

// AddressSpace returns how many bytes the process may map, as ulimit -v or systemd's LimitAS
// set it.
func AddressSpace() uint64 {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_AS, &limit) != nil {
		return unlimited
	}
	return limit.Cur
}

// allowReadAhead lets the system read more of the state file than the page that is touched. bbolt
// turns that off, so a pass over a file that is not cached waits for the disk once for every page.
// Call stop before the transaction is committed or rolled back, since the map may then move.
func allowReadAhead(tx *bbolt.Tx) (stop func()) {
	address := tx.DB().Info().Data
	size := uintptr(tx.Size())
	advise := func(advice uintptr) {
		_, _, _ = syscall.Syscall(syscall.SYS_MADVISE, address, size, advice) // a failure costs only time
	}

	advise(syscall.MADV_NORMAL)
	return func() { advise(syscall.MADV_RANDOM) }
}
