package files

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"

	"go.uber.org/zap"
)

// Content is what a configuration file says. While the file cannot be read, is invalid or has become empty, its last content stays in
// force.
type Content struct {
	*Watched
	// AllowEmpty puts a file that has become empty in force all the same, once it has stayed empty or when a reload is forced.
	AllowEmpty bool

	limit Limit
	apply func(data []byte) error // parses the content and puts it in force
	full  bool                    // it was not empty when it was last read
	doubt int                     // how many more looks must find it unchanged until its emptiness counts; 0: it is not waiting for that
}

// emptyLooks is how many looks a file must stay empty for AllowEmpty. A tool that rewrites a file empties it for a moment.
const emptyLooks = 3

// errEmptied reports a file that became empty, because of a full disk or an editor that has not finished. That must
// neither close all connections nor allow everything.
var errEmptied = errors.New("file is empty; add a comment to it if that is intended")

// errPipe reports a pipe at a reload, which would wait for a writer and hold up all other reloads and the node's shutdown.
var errPipe = errors.New("file is a pipe, which is read only at the start; use a regular file")

// NewContent returns the content of a file that has not been read.
func NewContent(path string, log *zap.Logger, apply func(data []byte) error) *Content {
	c := &Content{Watched: Watch(path), limit: Settings, apply: apply}
	c.Log = log
	return c
}

// NewUsersContent is NewContent for a file of users or their permissions, which may be larger.
func NewUsersContent(path string, log *zap.Logger, apply func(data []byte) error) *Content {
	c := NewContent(path, log, apply)
	c.limit = Users
	return c
}

// Read reads the file for the first time, and reports whether there is one.
func (c *Content) Read() (exists bool, err error) {
	_, err = c.Look()
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return true, c.load(err, true)
}

// Refresh reads the file if it has changed, or if force is set, and reports whether its content was put in force. Problems are logged:
// a missing or unreadable file once, and one that never existed not at all.
func (c *Content) Refresh(force bool) bool {
	changed, err := c.Look()
	gone := errors.Is(err, fs.ErrNotExist)
	if c.doubt > 0 && !changed {
		c.doubt--
		force = force || c.doubt == 0
	}
	if !changed && (!force || gone) {
		return false
	}
	if err == nil && c.seen.Mode()&fs.ModeNamedPipe != 0 {
		err = errPipe
	}
	log := c.Log.With(zap.String("file", c.Path()))
	c.doubt = 0
	switch err = c.load(err, force && c.AllowEmpty); {
	case errors.Is(err, errEmptied) && c.AllowEmpty:
		c.doubt = emptyLooks
		log.Warn("configuration file has become empty; that counts if it stays so")
	case gone:
		log.Warn("configuration file is gone; its last contents stay in force")
	case err != nil:
		log.Error("configuration file not reloaded; the old contents stay in force", zap.Error(err))
	default:
		log.Info("configuration file reloaded")
	}
	return err == nil
}

// load reads the file after a Look, which has returned the error.
func (c *Content) load(err error, mayBeEmpty bool) error {
	var data []byte
	if err == nil {
		data, err = c.limit.Read(c.Path())
	}
	if err != nil {
		return fmt.Errorf("read configuration: %w", err)
	}
	full := len(bytes.TrimSpace(data)) > 0
	if c.full && !full && !mayBeEmpty {
		return errEmptied
	}
	if c.full = full; !full {
		c.Log.Warn("configuration file is empty", zap.String("file", c.Path()))
	}
	return c.apply(data)
}
