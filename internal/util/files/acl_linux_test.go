package files

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// aclWithReader returns what setfacl -m u:54321:r makes of the mode 0600.
func aclWithReader() []byte {
	const version, noID = 2, math.MaxUint32
	acl, _ := binary.Append(binary.LittleEndian.AppendUint32(nil, version), binary.LittleEndian, []struct {
		Tag, Rights uint16
		ID          uint32
	}{
		{0x01, 6, noID},  // owner
		{0x02, 4, 54321}, // named user
		{0x04, 0, noID},  // group
		{0x10, 4, noID},  // mask
		{0x20, 0, noID},  // others
	})
	return acl
}

func TestAFileThatRootSharesByAnACLKeepsItsReaders(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give files away")
	}
	for _, group := range []int{0, 4} {
		path := filepath.Join(t.TempDir(), "key")
		err := errors.Join(
			os.WriteFile(path, nil, 0o600),
			os.Chown(path, 0, group),
			unix.Setxattr(path, aclAttribute, aclWithReader(), 0),
		)
		if errors.Is(err, unix.ENOTSUP) {
			t.Skip("the file system has no ACLs")
		}
		if err := errors.Join(err, Write(File{path, []byte("secret"), 0o600})); err != nil {
			t.Fatal(err)
		}

		acl := make([]byte, maxAttribute)
		size, err := unix.Getxattr(path, aclAttribute, acl)
		if err != nil || !bytes.Equal(acl[:size], aclWithReader()) {
			t.Errorf("group %d: the ACL is %x, %v", group, acl[:max(size, 0)], err)
		}
	}
}
