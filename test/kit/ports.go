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

// Ports are below those that systems give to connections: a client's connection must not take the port of a node that is down
// and comes back. Nor must another node: each process of tests has a block of them to itself, and goes through it in turn.
const (
	firstPort = 12000
	lastPort  = 32000
	blockSize = 400
)

// block is that of this process.
var block struct {
	sync.Mutex
	owner io.Closer // listens on the first port; that makes the others this process's
	first int
	last  int // given, counted from the first
}

// FreePorts returns n ports of loopback on which nobody listens. The network is tcp or udp.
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

// FreeAddr returns an address on loopback at which nobody listens.
func FreeAddr(t testing.TB, network string) string {
	t.Helper()
	return Loopback(FreePorts(t, 1, network)[0])
}

// Loopback returns the address of a port.
func Loopback(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

// free reports whether one can listen at addr. No process is started meanwhile, since it would hold the socket until its exec.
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
