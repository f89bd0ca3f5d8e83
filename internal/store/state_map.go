package store

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"syscall"

	bolterrors "go.etcd.io/bbolt/errors"
)

// unlimited is the address space of a process without a limit.
const unlimited = math.MaxUint64

// mapShare divides a limited address space: one state file may reserve a sixteenth of it. The rest is for the heap, which holds the
// state too, and for the files of other nodes in the process and of a checkpoint that is being fetched.
const mapShare = 16

// mapSize returns the address space to reserve for a state file; it takes no memory. A file that outgrows it is mapped again.
// That waits until all Views are closed, so a slow backup or peer would delay a checkpoint.
func mapSize(space uint64) int {
	size := largestMap
	for uint64(size) > space/mapShare {
		size /= 2 // bbolt rounds up to powers of two
	}
	return size
}

// explainMapping adds the remedy to an error of bbolt about mapping the file. When the file grows, bbolt keeps only the text of
// the system's error, and has no map from then on.
func explainMapping(err error) error {
	if strings.HasSuffix(err.Error(), syscall.ENOMEM.Error()) || errors.Is(err, bolterrors.ErrInvalidMapping) {
		return fmt.Errorf("%w; raise the limit of address space (ulimit -v, LimitAS=) and restart", err)
	}
	return err
}
