package netio

import "syscall"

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

// add and remove ignore errors. An unwatched socket still works; Arrivals just cannot make other connections wait for its input.
func (p poll) add(fd int) {
	_ = syscall.EpollCtl(p.fd, syscall.EPOLL_CTL_ADD, fd, &syscall.EpollEvent{Events: syscall.EPOLLIN, Fd: int32(fd)})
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
