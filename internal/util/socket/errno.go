package socket

import (
	"runtime"
	"syscall"
)

// Errors of sockets. On Windows, package syscall has made-up numbers for them, which no
// socket returns.
var (
	ErrInUse   = errno(syscall.EADDRINUSE, 10048)
	ErrReset   = errno(syscall.ECONNRESET, 10054)
	ErrRefused = errno(syscall.ECONNREFUSED, 10061)

	ErrNoAddress = errno(syscall.EADDRNOTAVAIL, 10049) // this machine lacks the address
	ErrNoFamily  = errno(syscall.EAFNOSUPPORT, 10047)  // it lacks the IP version
)

func errno(unix, winsock syscall.Errno) error {
	if runtime.GOOS == "windows" {
		return winsock
	}
	return unix
}
