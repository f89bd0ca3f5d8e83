package socket

import (
	"bytes"
	"math/rand/v2"
	"net"
	"slices"
	"testing"
	"time"

	"golang.org/x/net/ipv4"
	"golang.org/x/sys/unix"
)

func socketWith(t *testing.T, level, option, value int) *net.UDPConn {
	t.Helper()
	conn, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	raw, _ := conn.SyscallConn()
	if raw.Control(func(fd uintptr) { err = unix.SetsockoptInt(int(fd), level, option, value) }); err != nil {
		t.Skip("the kernel lacks a socket option:", err)
	}
	return conn
}

// Each datagram keeps its bounds, its sender and its control message, whether it was joined with others or not.
func TestOffloadSplitsWhatWasJoined(t *testing.T) {
	const segment = 1200
	from := socketWith(t, unix.IPPROTO_UDP, unix.UDP_SEGMENT, segment)
	to, ok := Offload(socketWith(t, unix.IPPROTO_IP, unix.IP_RECVTOS, 1)).(*offloaded)
	if !ok {
		t.Skip("the kernel lacks UDP_GRO")
	}
	var want [][]byte
	random := rand.NewChaCha8([32]byte{})
	for _, size := range []int{1, 20*segment + 7, 0, segment, 2 * segment, 30} {
		data := make([]byte, size)
		random.Read(data)
		if _, err := from.WriteTo(data, to.LocalAddr()); err != nil {
			t.Fatal(err)
		}
		if want = slices.AppendSeq(want, slices.Chunk(data, segment)); size == 0 {
			want = append(want, nil)
		}
	}
	into := make([]ipv4.Message, 3)
	for i := range into {
		into[i] = ipv4.Message{Buffers: [][]byte{make([]byte, 1452)}, OOB: make([]byte, 128)}
	}
	to.SetReadDeadline(time.Now().Add(time.Minute))
	for len(want) > 0 {
		n, err := to.ReadBatch(into, 0)
		if err != nil {
			t.Fatal(err)
		}
		for i, m := range into[:n] {
			if !bytes.Equal(m.Buffers[0][:m.N], want[i]) || m.Addr.String() != from.LocalAddr().String() {
				t.Fatalf("got %d bytes from %v, want %d", m.N, m.Addr, len(want[i]))
			}
			if control, err := unix.ParseSocketControlMessage(m.OOB[:m.NN]); len(control) != 1 || control[0].Header.Type != unix.IP_TOS {
				t.Fatalf("control messages: %v, %v", control, err)
			}
		}
		want = want[n:]
	}
}
