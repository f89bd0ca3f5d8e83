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
