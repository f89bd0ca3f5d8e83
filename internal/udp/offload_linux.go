package udp

import (
	"encoding/binary"
	"net"

	"golang.org/x/net/ipv4"
	"golang.org/x/sys/unix"
)

const (
	batch      = 8        // reads in one system call, as in quic-go
	maxRead    = 64 << 10 // bytes that the kernel joins at most
	maxControl = 256      // bytes of control messages
)

// Offload turns on generic receive offload (UDP_GRO), with which consecutive datagrams of a sender pass the kernel as one. The
// result is for quic-go, which reads it by ReadBatch only. If the socket does not support that, it is returned as it is.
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
	o := &offloaded{UDPConn: socket, batches: ipv4.NewPacketConn(socket)}
	for i := range o.reads {
		o.reads[i] = ipv4.Message{Buffers: [][]byte{make([]byte, maxRead)}, OOB: make([]byte, maxControl)}
	}
	return o
}

// offloaded is a socket that splits what the kernel has joined. One goroutine reads it.
type offloaded struct {
	*net.UDPConn
	batches *ipv4.PacketConn
	reads   [batch]ipv4.Message
	left    []ipv4.Message // of reads, those that were not returned in full
	offset  int            // of the next datagram in left[0]
}

// ReadBatch is [ipv4.PacketConn.ReadBatch] for messages of one buffer each.
func (o *offloaded) ReadBatch(into []ipv4.Message, flags int) (n int, err error) {
	if len(o.left) == 0 {
		count, err := o.batches.ReadBatch(o.reads[:], flags)
		if err != nil {
			return 0, err
		}
		o.left = o.reads[:count]
	}
	for ; n < len(into) && len(o.left) > 0; n++ {
		from, to := &o.left[0], &into[n]
		size, control := segmentSize(from.OOB[:from.NN], to.OOB)
		end := min(o.offset+size, from.N)
		to.Addr, to.N, to.NN = from.Addr, copy(to.Buffers[0], from.Buffers[0][o.offset:end]), control
		if o.offset = end; end == from.N {
			o.left, o.offset = o.left[1:], 0
		}
	}
	return n, nil
}

// segmentSize returns the size of the datagrams that were joined; only the last one may be shorter. It copies the other control
// messages, as far as they fit, and returns their length.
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
