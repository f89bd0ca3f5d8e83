package socket

import (
	"net"
	"os"
	"runtime"
	"sync"

	"go.uber.org/zap"
)

// wanted is the size in bytes that quic-go requests from the kernel for each buffer.
const wanted = 7 << 20

// SilenceBufferWarning keeps quic-go from printing a warning about small buffers to standard error. Only an environment variable can
// turn that off. Call it before quic-go opens its first socket.
var SilenceBufferWarning = sync.OnceFunc(func() { _ = os.Setenv("QUIC_GO_DISABLE_RECEIVE_BUFFER_WARNING", "true") })

// once limits the warning to the first socket.
var once sync.Once

// CheckBuffers logs a warning, once per process, if the kernel gave a socket smaller buffers than quic-go requested.
func CheckBuffers(conn net.PacketConn, log *zap.Logger) {
	socket, ok := conn.(*net.UDPConn)
	if !ok {
		return
	}
	if receive, send, ok := buffers(socket); ok && min(receive, send) < wanted {
		once.Do(func() { warn(receive, send, log) })
	}
}

func warn(receive, send int, log *zap.Logger) {
	hint := "raise kern.ipc.maxsockbuf"
	if runtime.GOOS == "linux" {
		hint = "sysctl -w net.core.rmem_max=7340032 net.core.wmem_max=7340032"
	}
	log.Warn("small UDP buffers; packets may be lost under load", zap.Int("receive_bytes", receive),
		zap.Int("send_bytes", send), zap.String("hint", hint))
}
