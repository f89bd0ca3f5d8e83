package socket

import (
	"syscall"
	"unsafe"
)

// large is the size in bytes at or above which a write uses an ordinary system call instead of a raw one (see the package comment).
const large = 4 << 10

// Read calls read(2).
func Read(fd uintptr, p []byte) (int, error) {
	return result(syscall.RawSyscall(syscall.SYS_READ, fd, uintptr(unsafe.Pointer(unsafe.SliceData(p))), uintptr(len(p))))
}

// Write calls write(2).
func Write(fd uintptr, p []byte) (int, error) {
	if len(p) >= large {
		return syscall.Write(int(fd), p)
	}
	return result(syscall.RawSyscall(syscall.SYS_WRITE, fd, uintptr(unsafe.Pointer(unsafe.SliceData(p))), uintptr(len(p))))
}

// Poll calls epoll_wait(2) with a timeout of 0.
func Poll(fd uintptr, events []syscall.EpollEvent) (int, error) {
	return result(syscall.RawSyscall6(syscall.SYS_EPOLL_PWAIT, fd, uintptr(unsafe.Pointer(&events[0])), uintptr(len(events)), 0, 0, 0))
}

func result(n, _ uintptr, errno syscall.Errno) (int, error) {
	if errno != 0 {
		return -1, errno
	}
	return int(n), nil
}
