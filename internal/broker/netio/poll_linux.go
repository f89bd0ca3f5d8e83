package netio

import (
	"errors"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// poll tells which sockets are readable.
type poll struct{ fd int } // -1 if epoll is not available

func newPoll() poll {
	fd, err := syscall.EpollCreate1(syscall.EPOLL_CLOEXEC)
	if err != nil {
		return poll{-1}
	}
	return poll{fd}
}

func (p poll) works() bool { return p.fd >= 0 }

func (p poll) close() {
	if p.works() {
		_ = syscall.Close(p.fd)
	}
}

// add reports whether the socket is watched now. The system limits how many may be.
func (p poll) add(fd int) bool {
	err := syscall.EpollCtl(p.fd, syscall.EPOLL_CTL_ADD, fd,
		&syscall.EpollEvent{Events: syscall.EPOLLIN, Fd: int32(fd)})
	return err == nil || errors.Is(err, syscall.EEXIST)
}

func (p poll) remove(fd int) { _ = syscall.EpollCtl(p.fd, syscall.EPOLL_CTL_DEL, fd, nil) }

// ready fills fds with readable sockets, and returns their number.
func (p poll) ready(fds []int) (n int) {
	if !p.works() {
		return 0
	}
	events := make([]syscall.EpollEvent, len(fds), fewArrivals+2)
	n, _ = syscall.EpollWait(p.fd, events, 0)
	for i := range max(n, 0) {
		fds[i] = int(events[i].Fd)
	}
	return max(n, 0)
}

// hasInput reports whether a socket has unread bytes. It leaves the socket's error for the reader.
func hasInput(fd int) bool {
	n, err := unix.IoctlGetInt(fd, unix.SIOCINQ)
	return n != 0 || err != nil
}

const canRest = true

// waker is a poll with a goroutine that waits for it.
type waker struct {
	poll
	file *os.File // lets the goroutine wait in Go's own poller, without a thread
}

// newWaker returns a waker that removes each socket that becomes readable, and then calls wake
// for it.
func newWaker(wake func(fd int)) waker {
	p := newPoll()
	if !p.works() {
		return waker{poll: p}
	}
	_ = syscall.SetNonblock(p.fd, true) // cannot fail for an open descriptor
	file := os.NewFile(uintptr(p.fd), "epoll")
	raw, err := file.SyscallConn()
	if err != nil || file.SetReadDeadline(time.Time{}) != nil { // Go's poller has not taken the file
		file.Close()
		return waker{poll: poll{-1}}
	}
	go raw.Read(func(uintptr) (done bool) { //nolint:errcheck // ends with an error when the file is closed
		var ready [fewArrivals + 2]int
		for n := p.ready(ready[:]); n > 0; n = p.ready(ready[:]) {
			for _, fd := range ready[:n] {
				p.remove(fd)
				wake(fd)
			}
		}
		return false
	})
	return waker{p, file}
}

func (w waker) close() {
	if w.file != nil {
		w.file.Close()
	}
}
