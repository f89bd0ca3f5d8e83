//go:build !unix

package broker

import (
	"errors"
	"syscall"
)

// canReadNow says whether readNow works. Here every connection is read as if it were no plain socket.
const canReadNow = false

func peek(syscall.RawConn, []byte) ([]byte, bool) { return nil, false }

func readNow(uintptr, []byte) (int, error) { return 0, errors.ErrUnsupported }

func writeNow(uintptr, []byte) int { return 0 }
