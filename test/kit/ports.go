package kit

import (
	"io"
	"math/rand/v2"
	"net"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"testing"
)

// Tests use ports below the system's ephemeral range, so that no outgoing connection takes the port
// of a restarting node. Each test process reserves blocks of ports, so that the nodes of other test
// processes do not take them either.
const (
	firstPort = 12000
	lastPort  = 32000
	blockSize = 400
)

// own has the ports that this process has reserved.
var own struct {
	sync.Mutex
	blocks []io.Closer // each listens on the first port of a block, which reserves the whole block
	unused []int       // the ports that no test has, longest unused first
}

// FreePorts returns n unused loopback ports. The network is "tcp" or "udp". No other test gets them
// before this one ends, so a server can stop and start again on its port.
func FreePorts(t testing.TB, n int, network string) (ports []int) {
	t.Helper()
	own.Lock()
	defer own.Unlock()
	for ; len(ports) < n; own.unused = own.unused[1:] {
		if len(own.unused) < blockSize/4 { // a test may still be stopping the servers on the last ones
			reserveBlock(t)
		}
		if free(network, Loopback(own.unused[0])) {
			ports = append(ports, own.unused[0])
		}
	}
	t.Cleanup(func() {
		own.Lock()
		defer own.Unlock()
		own.unused = append(own.unused, ports...)
	})
	return slices.Clone(ports)
}

// reserveBlock adds a block to the unused ports. The caller holds the lock.
func reserveBlock(t testing.TB) {
	for _, block := range rand.Perm((lastPort - firstPort) / blockSize) {
		first := firstPort + blockSize*block
		if l, err := listen("tcp", Loopback(first)); err == nil {
			own.blocks = append(own.blocks, l)
			for port := first + 1; port < first+blockSize; port++ {
				own.unused = append(own.unused, port)
			}
			return
		}
	}
	t.Fatalf("no free ports from %d to %d", firstPort, lastPort)
}

// FreeAddr returns a loopback address with an unused port.
func FreeAddr(t testing.TB, network string) string {
	t.Helper()
	return Loopback(FreePorts(t, 1, network)[0])
}

// Loopback returns the address of a port on 127.0.0.1.
func Loopback(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

// free reports whether addr can be listened on. It blocks forks meanwhile, since a child would hold
// the socket until its exec.
func free(network, addr string) bool {
	if runtime.GOOS == "linux" { // elsewhere package net takes this lock itself
		syscall.ForkLock.RLock()
		defer syscall.ForkLock.RUnlock()
	}
	l, err := listen(network, addr)
	return err == nil && l.Close() == nil
}

func listen(network, addr string) (io.Closer, error) {
	if network == "udp" {
		return net.ListenPacket(network, addr)
	}
	return net.Listen(network, addr)
}
