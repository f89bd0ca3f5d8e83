package files

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

const (
	aclAttribute = "system.posix_acl_access"
	maxAttribute = 64 << 10 // the kernel's limit
)

// copyACL gives f the ACL of the file at path, and reports whether there is one. If not, f loses any
// that it has inherited from its directory.
func copyACL(f *os.File, path string) (found bool, _ error) {
	acl := make([]byte, maxAttribute)
	size, err := unix.Getxattr(path, aclAttribute, acl)
	if err == nil {
		return true, unix.Fsetxattr(int(f.Fd()), aclAttribute, acl[:size], 0)
	}

	if lacksACL(err) {
		err = unix.Fremovexattr(int(f.Fd()), aclAttribute)
	}
	if lacksACL(err) {
		return false, nil
	}
	return false, err
}

func lacksACL(err error) bool { return errors.Is(err, unix.ENODATA) || errors.Is(err, unix.ENOTSUP) }
