package deploy

import (
	"os"
	"os/exec"
	"syscall"

	"github.com/foxmq/foxmq/internal/util/container"
)

// tryLock locks a file until it is closed, unless somebody else has done so.
func tryLock(f *os.File) bool {
	return syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) != syscall.EWOULDBLOCK
}

// isLocked reports whether another process holds a lock of fcntl on a file.
func isLocked(path string) bool {
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()

	lock := syscall.Flock_t{Type: syscall.F_WRLCK}
	return syscall.FcntlFlock(f.Fd(), syscall.F_GETLK, &lock) == nil && lock.Type != syscall.F_UNLCK
}

func belongsTo(file os.FileInfo, owner Owner) bool {
	stat, ok := file.Sys().(*syscall.Stat_t)
	return ok && int(stat.Uid) == owner.UID
}

func runAs(cmd *exec.Cmd, owner Owner, groups []int) {
	if owner.UID == os.Getuid() {
		return
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{
		Uid:    uint32(owner.UID),
		Gid:    uint32(owner.GID),
		Groups: container.Map(groups, func(id int) uint32 { return uint32(id) }),
	}}
}
