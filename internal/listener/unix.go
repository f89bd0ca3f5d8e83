package listener

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"

	"github.com/foxmq/foxmq/internal/util/socket"
)

// unixMode allows foxmq's user and group to connect.
const unixMode fs.FileMode = 0o660

// ListenUnix listens on a Unix socket, which Close removes. It replaces a socket left by a killed
// process. A socket in use, or any other file at the path, is an error.
func ListenUnix(path string) (net.Listener, error) {
	if err := removeStale(path); err != nil {
		return nil, err
	}
	l, err := net.Listen("unix", path)
	if err != nil {
		return nil, err
	}
	if err := os.Chmod(path, unixMode); err != nil {
		return nil, errors.Join(fmt.Errorf("set mode of socket: %w", err), l.Close())
	}
	return l, nil
}

// removeStale removes a socket that nobody listens on.
func removeStale(path string) error {
	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return fmt.Errorf("check for an existing socket: %w", err)
	case info.Mode().Type() != fs.ModeSocket:
		return fmt.Errorf("%s exists and is not a socket", path)
	}
	conn, err := net.Dial("unix", path)
	switch {
	case err == nil:
		return errors.Join(fmt.Errorf("%s is in use", path), conn.Close())
	case !errors.Is(err, socket.ErrRefused):
		return fmt.Errorf("check whether the socket is in use: %w", err)
	}
	return os.Remove(path)
}
