package socket

import (
	"encoding/binary"
	"net/netip"
	"strconv"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// datagram holds the data, control messages and remote address of one read or write on a UDP socket.
type datagram struct {
	Data, Control []byte
	Addr          netip.AddrPort
}

// batchSize is the maximum number of datagrams for one call of recvmmsg.
const batchSize = 8

// recvmmsg calls recvmmsg(2). It fills the slices of the first n datagrams up to their capacities, and sets their lengths.
func recvmmsg(fd uintptr, into *[batchSize]datagram) (n int, err error) {
	var headers [batchSize]struct { // struct mmsghdr
		unix.Msghdr
		length uint32
	}
	var data [batchSize]unix.Iovec
	var addrs [batchSize]sockaddr
	for i := range into {
		d := &into[i]
		data[i] = iovec(d.Data[:cap(d.Data)])
		headers[i].Msghdr = header(&addrs[i], &data[i], d.Control[:cap(d.Control)])
	}
	n, err = result(syscall.RawSyscall6(unix.SYS_RECVMMSG, fd, uintptr(unsafe.Pointer(&headers)), batchSize, 0, 0, 0))
	for i := range n {
		into[i] = datagram{into[i].Data[:headers[i].length], into[i].Control[:headers[i].Controllen], addrs[i].decode()}
	}
	return n, err
}

// sendmsg calls sendmsg(2). If it returns false, the datagram was not sent, and the caller must send it through package net.
func sendmsg(fd uintptr, d datagram) bool {
	if len(d.Data) >= large || !d.Addr.IsValid() || d.Addr.Addr().Zone() != "" {
		return false
	}
	addr, data := encode(d.Addr), iovec(d.Data)
	h := header(&addr, &data, d.Control)
	_, err := result(syscall.RawSyscall(unix.SYS_SENDMSG, fd, uintptr(unsafe.Pointer(&h)), 0))
	return err == nil
}

func iovec(p []byte) unix.Iovec {
	v := unix.Iovec{Base: unsafe.SliceData(p)}
	v.SetLen(len(p))
	return v
}

func header(addr *sockaddr, data *unix.Iovec, control []byte) unix.Msghdr {
	h := unix.Msghdr{Name: &addr[0], Namelen: uint32(len(addr)), Iov: data, Iovlen: 1, Control: unsafe.SliceData(control)}
	h.SetControllen(len(control))
	return h
}

// sockaddr is a struct sockaddr_in or sockaddr_in6; see ip(7) and ipv6(7). Dual-stack sockets accept both.
type sockaddr [unix.SizeofSockaddrInet6]byte

func encode(to netip.AddrPort) (a sockaddr) {
	binary.BigEndian.PutUint16(a[2:], to.Port())
	if ip := to.Addr().Unmap(); ip.Is4() {
		binary.NativeEndian.PutUint16(a[:], unix.AF_INET)
		*(*[4]byte)(a[4:]) = ip.As4()
	} else {
		binary.NativeEndian.PutUint16(a[:], unix.AF_INET6)
		*(*[16]byte)(a[8:]) = ip.As16()
	}
	return a
}

func (a *sockaddr) decode() netip.AddrPort {
	ip := netip.AddrFrom16([16]byte(a[8:]))
	if binary.NativeEndian.Uint16(a[:]) == unix.AF_INET {
		ip = netip.AddrFrom4([4]byte(a[4:]))
	} else if scope := binary.NativeEndian.Uint32(a[24:]); scope != 0 {
		ip = ip.WithZone(strconv.FormatUint(uint64(scope), 10))
	}
	return netip.AddrPortFrom(ip, binary.BigEndian.Uint16(a[2:]))
}
