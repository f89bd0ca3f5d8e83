package files

import (
	"fmt"
	"io"
	"os"
)

// SizeLimit is the largest size of a kind of file. Files are limited because parsing takes several times their size in memory, and
// because a device or a pipe may never end.
type Limit struct {
	bytes  int64
	remedy string
}

var (
	// SettingsLimit applies to settings, address books, keys, certificates, tokens, bridges and secrets.
	Settings = Limit{16 << 20, "check that it is the right file"}
	// UsersLimit applies to files with users or their permissions. It has room for about 900,000 users.
	Users = Limit{128 << 20, "check that it is the right file, or keep users in a database"}
)

// Check returns an error if a file of that size is too large.
func (l Limit) Check(path string, size int64) error {
	if size > l.bytes {
		return fmt.Errorf("%s: the file is larger than %d MiB; %s", path, l.bytes>>20, l.remedy)
	}
	return nil
}

// ReadBytes returns a file's content without checking its encoding.
func (l Limit) ReadBytes(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err == nil {
		err = l.Check(path, info.Size())
	}
	if err != nil {
		return nil, err
	}
	return l.ReadAll(path, f) // devices and pipes report no size
}

// ReadAll reads a stream to its end. The name is for errors.
func (l Limit) ReadAll(name string, r io.Reader) ([]byte, error) {
	data, err := io.ReadAll(io.LimitReader(r, l.bytes+1))
	if err == nil {
		err = l.Check(name, int64(len(data)))
	}
	if err != nil {
		return nil, err
	}
	return data, nil
}
