//go:build unix

package files

import (
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// inheritOwner, if run as root, gives f the owner of the file at path, or else the owner of its
// directory. A node that runs as another user must be able to read what an administrator adds to
// its configuration. If that fails, root stays the owner.
func inheritOwner(f *os.File, path string) {
	if os.Geteuid() != 0 {
		return
	}
	like, err := os.Stat(path)
	if err != nil {
		like, err = os.Stat(filepath.Dir(path))
	}
	if err != nil {
		return
	}
	if owner, ok := like.Sys().(*syscall.Stat_t); ok {
		_ = f.Chown(int(owner.Uid), int(owner.Gid))
	}
}

// inheritReaders returns the permission that root must keep when f replaces the file at path. A node may
// read a file of root's only as a member of its group, or by its ACL, which f then gets too.
func inheritReaders(f *os.File, path string) fs.FileMode {
	info, err := os.Stat(path)
	if err != nil || os.Geteuid() != 0 {
		return 0
	}
	owner, ok := info.Sys().(*syscall.Stat_t)
	if !ok || owner.Uid != 0 {
		return 0
	}
	if info.Mode()&0o044 != 0o040 { // a file that all can read was not shared on purpose
		return 0
	}

	// With an ACL, the group's bits are only a mask. Without that ACL they would admit the group.
	hasACL, err := copyACL(f, path)
	if err != nil || !hasACL && owner.Gid == 0 {
		return 0
	}
	return 0o040
}

// InheritOwners gives all that is below a directory to the directory's owner, for the same reason as
// inheritOwner. It acts only as root, and follows no link.
func InheritOwners(dir string) error {
	info, err := os.Stat(dir)
	if err != nil {
		return err
	}
	owner, ok := info.Sys().(*syscall.Stat_t)
	if !ok || owner.Uid == 0 || os.Geteuid() != 0 {
		return nil
	}

	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close() //nolint:errcheck // nothing was written through it
	return fs.WalkDir(root.FS(), ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return root.Lchown(name, int(owner.Uid), int(owner.Gid))
	})
}

// unlinked reports whether the file has been removed from its directory, so that it is visible only
// through a mount.
func unlinked(info fs.FileInfo) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && stat.Nlink == 0
}

// SameDevice reports whether two existing paths are on one file system.
func SameDevice(a, b string) bool {
	var first, second syscall.Stat_t
	return syscall.Stat(a, &first) == nil && syscall.Stat(b, &second) == nil && first.Dev == second.Dev
}
