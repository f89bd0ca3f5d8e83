package lives

import (
	"net/netip"
	"time"
)

const (
	// datagramHeaders is the size of the IP and UDP headers, in bytes.
	datagramHeaders = 28
	// leastBuffer is how many bytes even the smallest buffer holds: three full datagrams.
	leastBuffer = 3 * 1500
)

// bandwidth describes one direction of a machine's connection to the network. The zero value has
// no limit.
type bandwidth struct {
	kbits  int           // per second
	buffer time.Duration // a datagram that would wait longer is dropped
}

// timeFor returns how long so many bytes occupy the connection.
func (b bandwidth) timeFor(bytes int) time.Duration {
	if b.kbits == 0 {
		return 0
	}
	return time.Duration(bytes) * 8 * time.Millisecond / time.Duration(b.kbits)
}

// bottleneck is a queue that all datagrams from a machine, or all to it, must pass.
type bottleneck struct {
	bandwidth
	free    time.Time // when the last queued datagram has passed
	carried int       // bytes so far, with headers
}

// pass queues a datagram, and returns how long it takes to pass. ok is false if the buffer is full.
func (b *bottleneck) pass(bytes int) (takes time.Duration, ok bool) {
	queued := max(0, time.Until(b.free))
	if b.kbits > 0 && queued > max(b.buffer, b.timeFor(leastBuffer)) {
		return 0, false
	}

	takes = queued + b.timeFor(bytes+datagramHeaders)
	if takes > 0 {
		takes = max(takes, queued+time.Microsecond) // timers that are due together fire in any order
	}
	b.free = time.Now().Add(takes)
	b.carried += bytes + datagramHeaders
	return takes, true
}

// access is a machine's connection to the network.
type access struct{ up, down bottleneck }

// access returns a machine's connection. The caller holds mu.
func (n *network) access(ip netip.Addr) *access {
	if n.accesses[ip] == nil {
		n.accesses[ip] = &access{}
	}
	return n.accesses[ip]
}

// limit sets the bandwidth from and to a machine.
func (n *network) limit(h *host, up, down bandwidth) {
	n.mu.Lock()
	defer n.mu.Unlock()

	a := n.access(h.ip)
	a.up.bandwidth, a.down.bandwidth = up, down
}

// carried returns how many bytes a machine has sent and received as datagrams.
func (n *network) carried(h *host) (up, down int) {
	n.mu.Lock()
	defer n.mu.Unlock()

	a := n.access(h.ip)
	return a.up.carried, a.down.carried
}
