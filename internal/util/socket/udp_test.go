//go:build unix

package socket

import (
	"net"
	"runtime"
	"strings"
	"sync"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"
)

func TestSmallBuffersAreWarnedOfOnce(t *testing.T) {
	once = sync.Once{} // an earlier run in this process has used it
	core, logs := observer.New(zapcore.InfoLevel)
	for range 2 {
		conn, err := net.ListenPacket("udp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if err := conn.(*net.UDPConn).SetReadBuffer(64 << 10); err != nil {
			t.Fatal(err)
		}
		CheckBuffers(conn, zap.New(core))
	}
	if logs.Len() != 1 {
		t.Fatalf("%d warnings", logs.Len())
	}
	fields := logs.All()[0].ContextMap()
	hint := fields["hint"].(string)
	if runtime.GOOS == "linux" && !strings.Contains(hint, "net.core.rmem_max=7340032") {
		t.Errorf("the hint is %q", hint)
	}
	if size := fields["receive_bytes"].(int64); size < 64<<10 || size >= wanted {
		t.Errorf("the receive buffer is said to have %d bytes", size)
	}
}
