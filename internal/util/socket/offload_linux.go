package socket

import (
	"encoding/binary"
	"errors"
	"net"
	"os"
	"syscall"

	"golang.org/x/net/ipv4"
	"golang.org/x/sys/unix"
)

const (
	maxRead    = 64 << 10 // the most bytes that the kernel joins into one read
	maxControl = 256      // bytes of control messages
)

// Offload turns on generic receive offload (UDP_GRO), with which the kernel joins consecutive datagrams of a sender. The result must
// be read only by ReadBatch, as quic-go does. A socket without support for it is returned unchanged.
func Offload(conn net.PacketConn) net.PacketConn {
	socket, ok := conn.(*net.UDPConn)
	if !ok {
		return conn
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return conn
	}
	if raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), unix.IPPROTO_UDP, unix.UDP_GRO, 1) }) != nil || err != nil {
		return conn
	}
	o := &offloaded{UDPConn: socket, raw: raw}
	o.receive = o.tryReceive
	for i := range o.reads {
		o.reads[i] = datagram{Data: make([]byte, maxRead), Control: make([]byte, maxControl)}
	}
	return o
}

// offloaded is a socket that splits the datagrams that the kernel has joined. Only one goroutine may read it.
type offloaded struct {
	*net.UDPConn
	raw     syscall.RawConn
	receive func(fd uintptr) bool // the method tryReceive, stored here so that a read does not allocate a closure
	err     error                 // result of the last tryReceive
	reads   [batchSize]datagram
	sender  *net.UDPAddr // sender of left[0]
	left    []datagram   // the reads that have not been returned in full
	offset  int          // offset of the next datagram in left[0]
}

// ReadBatch implements [ipv4.PacketConn.ReadBatch] for messages of one buffer each.
func (o *offloaded) ReadBatch(into []ipv4.Message, _ int) (n int, err error) {
	if len(o.left) == 0 {
		if err := o.raw.Read(o.receive); err != nil {
			return 0, err
		}
		if o.err != nil {
			return 0, &net.OpError{Op: "read", Net: "udp", Source: o.LocalAddr(), Err: os.NewSyscallError("recvmmsg", o.err)}
		}
	}
	for ; n < len(into) && len(o.left) > 0; n++ {
		from, to := &o.left[0], &into[n]
		if o.offset == 0 {
			o.sender = net.UDPAddrFromAddrPort(from.Addr)
		}
		size, control := segmentSize(from.Control, to.OOB)
		end := min(o.offset+size, len(from.Data))
		to.Addr, to.N, to.NN = o.sender, copy(to.Buffers[0], from.Data[o.offset:end]), control
		if o.offset = end; end == len(from.Data) {
			o.left, o.offset = o.left[1:], 0
		}
	}
	return n, nil
}

// tryReceive reads the datagrams that have arrived. It returns false if there are none.
func (o *offloaded) tryReceive(fd uintptr) bool {
	n, err := recvmmsg(fd, &o.reads)
	o.left, o.err = o.reads[:max(n, 0)], err
	return !errors.Is(err, unix.EAGAIN)
}

// WriteMsgUDP first tries a cheap raw system call. It falls back to [net.UDPConn.WriteMsgUDP] to wait or to report an error.
func (o *offloaded) WriteMsgUDP(data, control []byte, to *net.UDPAddr) (n, controlN int, err error) {
	sent := false
	send := func(fd uintptr) {
		sent = sendmsg(fd, datagram{Data: data, Control: control, Addr: to.AddrPort()})
	}
	if o.raw.Control(send) != nil || !sent {
		return o.UDPConn.WriteMsgUDP(data, control, to)
	}
	return len(data), len(control), nil
}

// segmentSize returns the size of the datagrams that were joined; only the last one may be shorter. It copies the remaining control
// messages into the buffer named others, as far as they fit, and returns their length.
func segmentSize(control, others []byte) (size, copied int) {
	size = maxRead
	for len(control) >= unix.SizeofCmsghdr {
		header, data, rest, err := unix.ParseOneSocketControlMessage(control)
		if err != nil {
			break
		}
		if header.Level == unix.IPPROTO_UDP && header.Type == unix.UDP_GRO && len(data) == 4 {
			size = max(1, int(binary.NativeEndian.Uint32(data)))
		} else if whole := control[:len(control)-len(rest)]; copied+len(whole) <= len(others) {
			copied += copy(others[copied:], whole)
		}
		control = rest
	}
	return size, copied
}
