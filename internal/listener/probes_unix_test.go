//go:build unix

package listener

import (
	"net"
	"syscall"
	"testing"

	"github.com/foxmq/foxmq/internal/listener/iplimit"
	"github.com/foxmq/foxmq/internal/platform"
)

// A client without an MQTT keep alive may be silent, so TCP's probes must detect that it has gone.
func TestTCPProbesSilentClients(t *testing.T) {
	s := &Set{cfg: Config{Guard: iplimit.New(iplimit.Config{}), Network: platform.System}}
	l, err := s.openSocket(&planned{}, "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	client, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	conn, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	raw, err := conn.(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	probes := 0
	err = raw.Control(func(fd uintptr) {
		probes, _ = syscall.GetsockoptInt(int(fd), syscall.SOL_SOCKET, syscall.SO_KEEPALIVE)
	})
	if err != nil || probes == 0 {
		t.Errorf("keep-alive probes %d, %v", probes, err)
	}
}
