package socket

import (
	"encoding/binary"
	"net/netip"
	"strconv"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// Datagram is what one read of a UDP socket returns.
type Datagram struct {
	Data, Control []byte
	Addr          netip.AddrPort
}

// Batch is how many datagrams Receive reads at most.
const Batch = 8

// Receive is recvmmsg(2). It fills the slices of the first n datagrams up to their capacities, and sets their lengths.
func Receive(fd uintptr, into *[Batch]Datagram) (n int, err error) {
	var headers [Batch]struct { // struct mmsghdr
		unix.Msghdr
		length uint32
	}
	var data [Batch]unix.Iovec
	var addrs [Batch]sockaddr
	for i := range into {
		d := &into[i]
		data[i] = iovec(d.Data[:cap(d.Data)])
		headers[i].Msghdr = header(&addrs[i], &data[i], d.Control[:cap(d.Control)])
	}
	n, err = result(syscall.RawSyscall6(unix.SYS_RECVMMSG, fd, uintptr(unsafe.Pointer(&headers)), Batch, 0, 0, 0))
	for i := range n {
		into[i] = Datagram{into[i].Data[:headers[i].length], into[i].Control[:headers[i].Controllen], addrs[i].decode()}
	}
	return n, err
}

// Send is sendmsg(2). It returns false if the datagram was not sent, and is to be sent in the ordinary way.
func Send(fd uintptr, d Datagram) bool {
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
