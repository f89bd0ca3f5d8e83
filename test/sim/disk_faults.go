package sim

import (
	"errors"
	"syscall"

	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/store/faultfs"
	"github.com/foxmq/foxmq/test/sim/picture"
)

// Disk faults, and how a node reacts to them.

const (
	// flushGap is the time, in ns, after which written data is synced if writes are not synced
	// at once.
	flushGap = 100e6
	// retryGap is the time after which a failed write is repeated, in ns.
	retryGap = 250e6
	// failing is the probability that an operation on a full disk also fails with an I/O error.
	failing = 0.1
)

func (h *host) newDisk() disk {
	h.disks++
	sc := &h.w.sc
	files := faultfs.New(sc.Seed<<16 + uint64(h.index)<<8 + h.disks)
	return disk{files: files, synced: sc.Sync, bug: sc.DiskBug, checkpoint: checkpoint{state: newState(sc.Members)}}
}

// openDisk reads the disk of a starting process. It returns false if the process crashes meanwhile
// or an invariant is violated.
func (h *host) openDisk() (f diskEvents, ok bool) {
	h.watchDisk()
	f, err := h.disk.open()
	_, corrupt := errors.AsType[*store.CorruptError](err)
	switch {
	case h.crashedInIO():
		return f, false
	case err == nil:
		return f, true
	case errors.Is(err, syscall.EIO), errors.Is(err, syscall.ENOSPC):
		h.crashAndRestart()
		return f, false
	case corrupt && h.w.sc.Fate == Rotten:
		h.w.say("%s cannot use what its disk holds: %v", picture.Name(h.index), err)
		h.disk = h.newDisk()
		return h.openDisk()
	}
	h.violates(LogHolds, err)
	return f, false
}

// watchDisk installs the fault hook: each change to the files may fail, or the process may crash in
// the middle of it.
func (h *host) watchDisk() {
	files := h.disk.files
	files.SetHook(func(op faultfs.Op) error {
		switch {
		case op.Kind == faultfs.Open || op.Kind == faultfs.Read:
		case h.disk.full && h.w.chance(failing):
			return syscall.EIO
		case h.dies():
			files.CutAt(files.Points() + 1)
		}
		return nil
	})
	if h.disk.full {
		files.SetCapacity(files.Used())
	}
}

// crashedInIO reports whether the process crashed during its last disk operation, and if so handles
// the crash.
func (h *host) crashedInIO() bool {
	if !h.disk.files.Lost() {
		return false
	}
	h.crashAndRestart()
	return true
}

// flushLater schedules a sync of the log after flushGap, unless each write is synced or a sync is
// already scheduled.
func (h *host) flushLater() {
	if h.w.sc.Sync || h.flushing {
		return
	}
	h.flushing = true
	h.later(flushGap, func() {
		h.flushing = false
		if err := h.disk.flush(); !h.crashedInIO() && err != nil {
			h.flushLater()
		}
	})
}

// stored reports whether a write that returned err has succeeded. If the process survives a failed
// write, it tries again after a pause, and ignores all messages in the meantime.
func (h *host) stored(err error) bool {
	if h.crashedInIO() {
		return false
	}
	h.stuck = err != nil
	if h.stuck {
		h.later(retryGap, h.retry)
	}
	return err == nil
}

// retry repeats a failed write, and then re-establishes all connections of the node.
func (h *host) retry() {
	h.stuck = false
	h.handleReady()
	for p := range h.w.members {
		if p != h.index {
			h.connect(p, false)
			h.connect(p, true)
		}
	}
}
