//go:build !unix

package netio

import (
	"errors"
	"syscall"
)

// canReadNow says whether readNow works. On these systems all connections are read
// through net.Conn.
const canReadNow = false

func peek(syscall.RawConn, []byte) ([]byte, bool) { return nil, false }

func readNow(uintptr, []byte) (int, error) { return 0, errors.ErrUnsupported }

func writeNow(uintptr, []byte) (int, error) { return 0, nil }
