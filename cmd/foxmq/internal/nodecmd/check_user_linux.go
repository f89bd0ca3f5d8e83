package nodecmd

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"runtime"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/foxmq/foxmq/cmd/foxmq/internal/output"
	"github.com/foxmq/foxmq/cmd/foxmq/internal/remote"
	"github.com/foxmq/foxmq/internal/deploy"
	"github.com/foxmq/foxmq/internal/store"
)

// systemdTimeout is how long foxmq check waits for systemctl.
const systemdTimeout = 5 * time.Second

// nodeUser is the user as which a node runs. The zero value is root.
type nodeUser struct {
	uid    int
	groups []int  // the primary group comes first
	name   string // or the number, if it has none
	role   string // why the node is taken to run as this user, such as "who runs the service"
}

// findNodeUser returns the user of the node with these directories. Systemd knows it for the packages'
// service. Otherwise it is whoever has created the node's data or, before the first start, owns its
// directories.
func findNodeUser(ctx context.Context, dir, dataDir string) nodeUser {
	if remote.IsServiceDir(dir) {
		ctx, cancel := context.WithTimeout(ctx, systemdTimeout)
		defer cancel()
		if uid, groups, err := deploy.ServiceUser(ctx); err == nil {
			name, _ := lookUpUser(uid)
			return nodeUser{uid: uid, groups: groups, name: name, role: "who runs the service"}
		}
	}

	lock := filepath.Join(dataDir, store.LockFile)
	for _, path := range []string{lock, dataDir, dir} {
		info, err := os.Stat(path)
		if err != nil {
			continue
		}

		uid, gid := ownerOf(info)
		name, groups := lookUpUser(uid)
		role := "who owns " + output.Printable(path)
		if path == lock {
			role = "who owns the node's data"
		}

		// The node has given the lock its group. A directory may have kept that of root.
		if path == lock || len(groups) == 0 {
			groups = append(groups, gid)
		}
		return nodeUser{uid: uid, groups: groups, name: name, role: role}
	}
	return nodeUser{}
}

func ownerOf(info fs.FileInfo) (uid, gid int) {
	stat := info.Sys().(*syscall.Stat_t)
	return int(stat.Uid), int(stat.Gid)
}

// lookUpUser returns a user's name and groups. A user without an account, as in a container, has only
// a number.
func lookUpUser(uid int) (name string, groups []int) {
	account, err := user.LookupId(strconv.Itoa(uid))
	if err != nil {
		return strconv.Itoa(uid), nil
	}

	memberships, _ := account.GroupIds() // the primary group is known without them
	for _, text := range append([]string{account.Gid}, memberships...) {
		if gid, err := strconv.Atoi(text); err == nil {
			groups = append(groups, gid)
		}
	}
	return account.Username, groups
}

// act calls f on a thread that has only the user's access to files. So the kernel decides, with groups
// and access control lists.
func (u nodeUser) act(f func()) error {
	done := make(chan error)
	go func() {
		runtime.LockOSThread() // never unlocked, so that no other goroutine gets this thread
		err := u.become()
		if err == nil {
			f()
		}
		done <- err
	}()
	return <-done
}

// become changes this thread only, unlike the functions of package syscall.
func (u nodeUser) become() error {
	if err := errors.Join(unix.Setgroups(u.groups), unix.Setfsgid(u.groups[0]), unix.Setfsuid(u.uid)); err != nil {
		return err
	}

	// Setfsuid reports no failure. With an invalid id, it returns the present one.
	if uid, _ := unix.SetfsuidRetUid(-1); uid != u.uid {
		return unix.EPERM
	}
	return nil
}
