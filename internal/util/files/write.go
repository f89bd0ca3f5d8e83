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

// File is a file to be written.
type File struct {
	Path string
	Data []byte
	Mode fs.FileMode
}

// Write writes one file atomically, and replaces an existing one. Readers see either the old
// content or the new, even after a crash.
func Write(f File) error { return WriteAll([]File{f}, true) }

// WriteStream atomically replaces the file at path with the output of the given function. If that
// function fails, the old file stays.
func WriteStream(path string, mode fs.FileMode, write func(to io.Writer) error) error {
	return WriteStreamAs(path, mode, func(to io.Writer) (string, error) { return "", write(to) })
}

// WriteStreamAs is WriteStream with a function that also returns a suffix for the file's name.
func WriteStreamAs(path string, mode fs.FileMode, write func(to io.Writer) (suffix string, _ error)) error {
	var suffix string
	p, err := prepare(path, mode, func(to io.Writer) (err error) {
		suffix, err = write(to)
		return err
	})
	if err == nil {
		p.path += suffix
		err = p.commit(false)
		err = errors.Join(err, p.finish(err == nil))
	}
	if err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}

// WriteAll writes all files or none. If replace is false, an existing file is an error that wraps
// fs.ErrExist. The data is synced when WriteAll returns.
func WriteAll(files []File, replace bool) (err error) {
	var written []*pending
	defer func() {
		keep := err == nil // a failure to tidy up after one file must not undo the others
		for _, p := range written {
			err = errors.Join(err, p.finish(keep))
		}
	}()
	for _, f := range files {
		if !replace && Exists(f.Path) {
			return fmt.Errorf("write %s: %w", f.Path, fs.ErrExist)
		}
		p, err := prepare(f.Path, f.Mode, func(to io.Writer) error { _, err := to.Write(f.Data); return err })
		if err != nil {
			return fmt.Errorf("write %s: %w", f.Path, err)
		}
		written = append(written, p)
	}
	for i, p := range written {
		if err := p.commit(i < len(written)-1); err != nil {
			return fmt.Errorf("write %s: %w", p.path, err)
		}
	}
	return nil
}

// UnlessMissing returns the error, or nil if it says that a file does not exist.
func UnlessMissing(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// Exists reports whether the file exists. It returns true on other errors, so that opening the file
// reports them.
func Exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// pending is a file being written. Its temporary file is in the same directory, so that renaming
// is atomic.
type pending struct {
	path      string
	temp      string // path of the new content
	old       string // path of a link to the old content; "": none
	committed bool
}

// prepare writes the new content to a temporary file in the same directory.
func prepare(path string, mode fs.FileMode, write func(to io.Writer) error) (*pending, error) {
	temp, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*")
	if err != nil {
		return nil, err
	}
	inheritOwner(temp, path)
	mode |= inheritReaders(temp, path)
	if err = write(temp); err == nil {
		err = errors.Join(temp.Chmod(mode), temp.Sync())
	}
	if err = errors.Join(err, temp.Close()); err != nil {
		return nil, errors.Join(err, os.Remove(temp.Name()))
	}
	return &pending{path: path, temp: temp.Name()}, nil
}

// commit puts the new content in place. With keepOld it keeps a hard link to the old content for
// a rollback.
func (p *pending) commit(keepOld bool) error {
	if keepOld && Exists(p.path) {
		old := p.temp + ".old"
		if err := os.Link(p.path, old); err != nil {
			return err
		}
		p.old = old
	}
	if err := os.Rename(p.temp, p.path); err != nil {
		return err
	}
	p.committed = true
	return nil
}

// finish removes temporary files. Unless ok is true, it first restores the old content.
func (p *pending) finish(ok bool) error {
	var err error
	switch {
	case ok:
		SyncDir(filepath.Dir(p.path))
	case p.committed && p.old != "":
		err = os.Rename(p.old, p.path)
		p.old = ""
	case p.committed:
		err = os.Remove(p.path)
	default:
		err = os.Remove(p.temp)
	}
	if p.old != "" {
		err = errors.Join(err, os.Remove(p.old))
	}
	return err
}

// SyncDir makes a rename durable, on systems that can sync a directory.
func SyncDir(dir string) {
	if d, err := os.Open(dir); err == nil {
		_ = d.Sync()
		_ = d.Close()
	}
}

// Overwrite changes the content of an existing file in place, so that containers that mount it see
// the change, and owner, mode and links stay. A reader finds the old text or the new one, perhaps
// followed by empty lines. During the write, a hidden file in the same directory holds the new
// text, so that it survives a power loss; it stays if a failure damages the file. A read-only file
// in a writable directory is replaced.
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
	var damage error
	if target, err := filepath.EvalSymlinks(path); err == nil {
		spare, err := prepare(target, 0o600, func(to io.Writer) error { _, err := to.Write(text); return err })
		if err == nil {
			defer func() {
				if damage == nil {
					_ = os.Remove(spare.temp) // a copy that stays does no harm
				}
			}()
		}
	}

	// After a failure, such as a full disk, restore the old text.
	if err := writeInPlace(f, len(old), text); err != nil {
		size, _ := f.Seek(0, io.SeekEnd) // padding beyond it would need the room that is lacking
		damage = writeInPlace(f, int(size), old)
		return errors.Join(err, damage)
	}
	return nil
}

// writeInPlace overwrites a text of the given length in one write. It pads the new text with
// newlines, so that nothing of the old one is left.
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
