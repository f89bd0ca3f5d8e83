package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"

	"github.com/foxmq/foxmq/internal/store/vfs"
)

// FS is the file system that the log uses. It is an interface so that tests can inject faults.
type FS = vfs.FS

// File is an open file of an FS.
type File = vfs.File

// OS returns the machine's file system.
func OS() FS { return vfs.OS() }

// tempSuffix marks a file that is being written. Such files that remain after a crash are removed
// when the log is opened.
const tempSuffix = ".tmp"

// writeFile atomically writes and syncs a file made of the parts.
func writeFile(files FS, name string, parts ...[]byte) error {
	temp := name + tempSuffix
	err := writeParts(files, temp, parts)
	if err == nil {
		err = files.Rename(temp, name)
	}
	if err != nil {
		return errors.Join(fmt.Errorf("write %s: %w", name, err), removeIfThere(files, temp))
	}
	if err := files.SyncDir(filepath.Dir(name)); err != nil {
		return fmt.Errorf("write %s: %w", name, err)
	}
	return nil
}

// writeSummed writes a small file as writeFile does, with a checksum before the data.
func writeSummed(files FS, name string, data []byte) error {
	return writeFile(files, name, binary.BigEndian.AppendUint32(nil, crc32.Checksum(data, castagnoli)), data)
}

// readSummed returns the data of a file written by writeSummed. Damage is a *CorruptError.
func readSummed(files FS, name string) ([]byte, error) {
	all, err := readFile(files, name)
	if err != nil {
		return nil, err
	}
	if len(all) < 4 || crc32.Checksum(all[4:], castagnoli) != binary.BigEndian.Uint32(all) {
		return nil, &CorruptError{Path: name, What: "wrong checksum"}
	}
	return all[4:], nil
}

// writeParts creates or replaces a file, and syncs it.
func writeParts(files FS, name string, parts [][]byte) error {
	f, err := files.Open(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC)
	if err != nil {
		return err
	}
	at := int64(0)
	for _, p := range parts {
		n, writeErr := f.WriteAt(p, at)
		at += int64(n)
		err = errors.Join(err, writeErr)
	}
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

func removeIfThere(files FS, name string) error {
	if err := files.Remove(name); err != nil && !errors.Is(err, os.ErrNotExist) {
		return err
	}
	return nil
}

// copyFile copies a file atomically.
func copyFile(files FS, from, to string) error {
	all, err := readFile(files, from)
	if err != nil {
		return err
	}
	return writeFile(files, to, all)
}

func readFile(files FS, path string) ([]byte, error) {
	f, err := files.Open(path, os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	all := make([]byte, size)
	if _, err := f.ReadAt(all, 0); err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	return all, nil
}

// annotate prefixes *err, unless it is nil, with a description of the failed action. It is meant to
// be deferred.
func annotate(err *error, doing string) {
	if *err != nil {
		*err = fmt.Errorf("%s: %w", doing, *err)
	}
}
