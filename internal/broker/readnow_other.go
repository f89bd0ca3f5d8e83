//go:build !unix

package broker

import (
	"errors"
	"syscall"
)

// canReadNow says whether readNow works. Here every connection is read as if it were no plain socket.
const canReadNow = false

func unread(syscall.RawConn) bool { return true }

func readNow(uintptr, []byte) (int, error) { return 0, errors.ErrUnsupported }
