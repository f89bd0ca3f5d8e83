// Package ports reserves loopback ports for tests whose servers start late, or stop and start again.
//
// A port that the system chooses is safe only while its socket is open: then any other socket may get
// it. So these ports lie below the system's range. Each process reserves them in blocks, so that other
// test processes do not take them either.
package ports

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"runtime"
	"strconv"
	"sync"
	"syscall"
)

// No block begins near a round number, since programs like those as fixed ports. The tests of the
// Python client reserve the same blocks.
const (
	firstPort = 12223
	lastPort  = 32223
	blockSize = 400
)

// own has the ports that this process has reserved.
var own struct {
	sync.Mutex
	blocks []io.Closer // each listens on the first port of a block, which reserves the whole block
	unused []int       // the ports that no test has, longest unused first
}

// Reserve returns n unused ports. The network is "tcp" or "udp". No other call, in any process, returns
// them until they are released.
func Reserve(n int, network string) ([]int, error) {
	own.Lock()
	defer own.Unlock()

	var found []int
	for ; len(found) < n; own.unused = own.unused[1:] {
		// Keep spare ports, since a test may still be stopping the servers on the last ones.
		if len(own.unused) < blockSize/4 && !reserveBlock() {
			own.unused = append(own.unused, found...)
			return nil, fmt.Errorf("no free ports from %d to %d", firstPort, lastPort)
		}
		if free(network, Loopback(own.unused[0])) {
			found = append(found, own.unused[0])
		}
	}
	return found, nil
}

// Release gives back ports that Reserve has returned.
func Release(ports ...int) {
	own.Lock()
	defer own.Unlock()
	own.unused = append(own.unused, ports...)
}

// Loopback returns the address of a port on 127.0.0.1.
func Loopback(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

// reserveBlock adds a block to the unused ports, if one is left. The caller holds the lock.
func reserveBlock() bool {
	for _, block := range rand.Perm((lastPort - firstPort) / blockSize) {
		first := firstPort + blockSize*block
		l, err := listen("tcp", Loopback(first))
		if err != nil {
			continue
		}

		own.blocks = append(own.blocks, l)
		for port := first + 1; port < first+blockSize; port++ {
			own.unused = append(own.unused, port)
		}
		return true
	}
	return false
}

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
