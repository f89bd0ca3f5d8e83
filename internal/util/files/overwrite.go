package files

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// Overwrite changes the content of an existing file in place, so that containers that mount it see the change, and owner, mode and
// links stay. A reader finds the old text or the new one, perhaps followed by empty lines. During the write, a hidden file in the
// same directory holds the new text, so that it survives a power loss. A read-only file in a writable directory is replaced.
func Overwrite(path string, text []byte) (err error) {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if errors.Is(err, fs.ErrPermission) {
		return replaceReadOnly(path, text)
	}
	if err != nil {
		return err
	}
	defer func() {
		if err = errors.Join(err, f.Close()); err != nil {
			err = fmt.Errorf("write %s: %w", path, err)
		}
	}()
	old, err := io.ReadAll(f)
	if err != nil {
		return err
	}
	if target, err := filepath.EvalSymlinks(path); err == nil {
		if spare, err := prepare(target, 0o600, func(to io.Writer) error { _, err := to.Write(text); return err }); err == nil {
			defer func() { err = errors.Join(err, os.Remove(spare.temp)) }()
		}
	}
	if err := writeInPlace(f, len(old), text); err != nil { // such as a full disk
		return errors.Join(err, writeInPlace(f, len(text), old))
	}
	return nil
}

// writeInPlace overwrites a text of the given length in one write. It pads the new text with newlines, so that nothing of the old one
// is left.
func writeInPlace(f *os.File, length int, text []byte) error {
	padding := bytes.Repeat([]byte{'\n'}, max(0, length-len(text)))
	if _, err := f.WriteAt(append(bytes.Clone(text), padding...), 0); err != nil {
		return err
	}
	return errors.Join(f.Truncate(int64(len(text))), f.Sync())
}

// replaceReadOnly replaces a read-only file and keeps its mode.
func replaceReadOnly(path string, text []byte) error {
	target, err := filepath.EvalSymlinks(path)
	if err != nil {
		return err
	}
	info, err := os.Stat(target)
	if err != nil {
		return err
	}
	return Write(File{Path: target, Data: text, Mode: info.Mode().Perm()})
}
