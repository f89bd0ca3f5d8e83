package socket

import (
	"errors"
	"net"
	"net/netip"
	"syscall"
	"testing"
	"time"
)

func TestDatagramsKeepTheirDataAndSender(t *testing.T) {
	for _, c := range []struct{ bound, to string }{{"127.0.0.1", "127.0.0.1"}, {"::1", "::1"}, {"::", "127.0.0.1"}} {
		t.Run(c.bound, func(t *testing.T) {
			conn, err := net.ListenUDP("udp", &net.UDPAddr{IP: net.ParseIP(c.bound)})
			if err != nil {
				t.Skip("no such address here:", err)
			}
			defer conn.Close()
			conn.SetDeadline(time.Now().Add(time.Minute))
			raw, _ := conn.SyscallConn()
			self := netip.AddrPortFrom(netip.MustParseAddr(c.to), uint16(conn.LocalAddr().(*net.UDPAddr).Port))
			texts := []string{"a", "longer", "end"}
			for _, text := range texts {
				sent := false
				if raw.Control(func(fd uintptr) { sent = sendmsg(fd, datagram{Data: []byte(text), Addr: self}) }) != nil || !sent {
					t.Fatalf("%q was not sent", text)
				}
			}
			var batch [batchSize]datagram
			for i := range batch {
				batch[i].Data = make([]byte, 0, 16)
			}
			for n := 0; len(texts) > 0; texts = texts[n:] {
				waited := raw.Read(func(fd uintptr) bool {
					n, err = recvmmsg(fd, &batch)
					return !errors.Is(err, syscall.EAGAIN)
				})
				if waited != nil || err != nil {
					t.Fatal(waited, err)
				}
				for i, d := range batch[:n] {
					if string(d.Data) != texts[i] || d.Addr.Addr().Unmap() != self.Addr() || d.Addr.Port() != self.Port() {
						t.Errorf("got %q from %v, want %q from %v", d.Data, d.Addr, texts[i], self)
					}
				}
			}
		})
	}
}
