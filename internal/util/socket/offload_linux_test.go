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

// Each datagram keeps its bounds, its sender and its control message, whether it was joined with
// others or not.
func TestOffloadSplitsWhatWasJoined(t *testing.T) {
	const segment = 1200
	from := socketWith(t, unix.IPPROTO_UDP, unix.UDP_SEGMENT, segment)
	to := Offload(socketWith(t, unix.IPPROTO_IP, unix.IP_RECVTOS, 1), nil).(*offloaded)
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
			control, err := unix.ParseSocketControlMessage(m.OOB[:m.NN])
			if len(control) != 1 || control[0].Header.Type != unix.IP_TOS {
				t.Fatalf("control messages: %v, %v", control, err)
			}
		}
		want = want[n:]
	}
}

func TestDatagramsKeepTheirSenderAndSomeGoTwice(t *testing.T) {
	for _, c := range []struct{ bound, to string }{{"127.0.0.1", "127.0.0.1"}, {"::1", "::1"}, {"::", "127.0.0.1"}} {
		t.Run(c.bound, func(t *testing.T) {
			conn, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.ParseIP(c.bound)})
			if err != nil {
				t.Skip("no such address here:", err)
			}
			defer conn.Close()
			conn.SetDeadline(time.Now().Add(time.Minute))
			self, lossy := &net.UDPAddr{IP: net.ParseIP(c.to), Port: conn.LocalAddr().(*net.UDPAddr).Port}, false
			o := Offload(conn, func(to *net.UDPAddr, _ int) bool { return lossy && to == self }).(*offloaded)
			for _, text := range []string{"a", "twice", "end"} {
				lossy = text == "twice"
				if n, _, err := o.WriteMsgUDP([]byte(text), nil, self); err != nil || n != len(text) {
					t.Fatal(n, err)
				}
			}
			into := []ipv4.Message{{Buffers: [][]byte{make([]byte, 16)}}}
			for _, want := range []string{"a", "twice", "twice", "end"} {
				if _, err := o.ReadBatch(into, 0); err != nil {
					t.Fatal(err)
				}
				if m := into[0]; string(m.Buffers[0][:m.N]) != want || m.Addr.String() != self.String() {
					t.Errorf("got %q from %v, want %q from %v", m.Buffers[0][:m.N], m.Addr, want, self)
				}
			}
		})
	}
}
