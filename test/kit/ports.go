package kit

import (
	"io"
	"math/rand/v2"
	"net"
	"runtime"
	"strconv"
	"sync"
	"syscall"
	"testing"
)

// Tests use ports below the system's ephemeral range, so that no outgoing connection takes the port of a restarting node. Each test process
// reserves a block of ports and cycles through it, so that the nodes of other test processes do not take them either.
const (
	firstPort = 12000
	lastPort  = 32000
	blockSize = 400
)

// block is the block of ports that this process owns.
var block struct {
	sync.Mutex
	owner io.Closer // listens on the first port, which reserves the whole block
	first int
	last  int // the last port handed out, as an offset from first
}

// FreePorts returns n unused loopback ports. The network is "tcp" or "udp".
func FreePorts(t testing.TB, n int, network string) []int {
	t.Helper()
	block.Lock()
	defer block.Unlock()
	for tries := 0; block.owner == nil; tries++ {
		if tries == 1000 {
			t.Fatalf("no free ports from %d to %d", firstPort, lastPort)
		}
		block.first = firstPort + blockSize*rand.IntN((lastPort-firstPort)/blockSize)
		if l, err := listen("tcp", Loopback(block.first)); err == nil {
			block.owner = l
		}
	}
	ports := make([]int, 0, n)
	for tries := 0; len(ports) < n; tries++ {
		if tries == blockSize {
			t.Fatalf("no free %s ports from %d on", network, block.first)
		}
		block.last = block.last%(blockSize-1) + 1
		if free(network, Loopback(block.first+block.last)) {
			ports = append(ports, block.first+block.last)
		}
	}
	return ports
}

// FreeAddr returns a loopback address with an unused port.
func FreeAddr(t testing.TB, network string) string {
	t.Helper()
	return Loopback(FreePorts(t, 1, network)[0])
}

// Loopback returns the address of a port on 127.0.0.1.
func Loopback(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

// free reports whether addr can be listened on. It blocks forks meanwhile, since a child would hold the socket until its exec.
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
