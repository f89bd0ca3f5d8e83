package broker

import (
	"syscall"

	"github.com/foxmq/foxmq/internal/util/socket"
)

// poll tells which sockets have something to be read.
type poll struct{ fd int } // -1: the system gives none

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

// add and remove may fail; then the order of arrival is not known, and nothing else is lost.
func (p poll) add(fd int) {
	_ = syscall.EpollCtl(p.fd, syscall.EPOLL_CTL_ADD, fd, &syscall.EpollEvent{Events: syscall.EPOLLIN, Fd: int32(fd)})
}

func (p poll) remove(fd int) { _ = syscall.EpollCtl(p.fd, syscall.EPOLL_CTL_DEL, fd, nil) }

// ready returns as many of the sockets as fit into fds.
func (p poll) ready(fds []int) (n int) {
	if !p.works() {
		return 0
	}
	events := make([]syscall.EpollEvent, len(fds), fewArrivals+2)
	n, _ = socket.Poll(uintptr(p.fd), events)
	for i := range max(n, 0) {
		fds[i] = int(events[i].Fd)
	}
	return max(n, 0)
}
