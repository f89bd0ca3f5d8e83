package deploy

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/util/pace"
)

const (
	lookupTimeout = 10 * time.Second // outlasts one name server that is down
	probeTimeout  = 3 * time.Second
	probeEvery    = 200 * time.Millisecond
	maxProbed     = 8 // IP addresses of one name
)

// Network tries the ways between a host and the members before its node does.
type Network interface {
	// Listen answers probes on the cluster port of a node with these settings, until Close.
	Listen(ctx context.Context, settings []byte) error

	// Probe returns the targets with what it has found.
	Probe(ctx context.Context, targets []Target) ([]Target, error)

	Close()
}

// Target is a member, as another host tries to reach it.
type Target struct {
	Addr    string // as in the address book
	Listens bool   // if not, only its name is resolved

	Unresolved, Silent bool
}

// A probe is a QUIC packet of a version that nobody speaks. A running node answers it with a version
// negotiation that repeats its connection IDs [RFC 9000, sections 5.2.2, 15 and 17.2.1].
const (
	probeHeader  = "\xc0\x1a\x2a\x3a\x4a"
	answerHeader = "\xc0\x00\x00\x00\x00"
	probeSize    = 1200 // a server ignores smaller ones
	idSize       = 8
)

// probeIDs are the two connection IDs of a probe, each after its length. They are equal, since an answer
// swaps them.
type probeIDs [2 * (1 + idSize)]byte

func newProbeIDs() probeIDs {
	id := append([]byte{idSize}, rand.Text()[:idSize]...)
	return probeIDs(slices.Concat(id, id))
}

// udp is the Network of a real host.
type udp struct {
	clusterAddr func(settings []byte) string

	conn    *net.UDPConn
	reading sync.WaitGroup

	mu      sync.Mutex
	awaited map[probeIDs][]netip.AddrPort // the probes without an answer; guarded by mu
}

// Listen implements Network.
func (u *udp) Listen(ctx context.Context, settings []byte) error {
	return u.open(ctx, u.clusterAddr(settings))
}

func (u *udp) open(ctx context.Context, addr string) error {
	u.Close()
	conn, err := new(net.ListenConfig).ListenPacket(ctx, "udp", addr)
	if err != nil {
		return err
	}

	u.conn = conn.(*net.UDPConn)
	u.reading.Go(u.read)
	return nil
}

// Close implements Network.
func (u *udp) Close() {
	if u.conn != nil {
		_ = u.conn.Close() // nothing is buffered
		u.reading.Wait()
		u.conn = nil
	}
}

// read answers the probes of other hosts, and notes the answers to this one's.
func (u *udp) read() {
	buffer := make([]byte, probeSize)
	for {
		size, from, err := u.conn.ReadFromUDPAddrPort(buffer)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if size < len(probeHeader)+len(probeIDs{}) {
			continue
		}

		ids := probeIDs(buffer[len(probeHeader):])
		if size == probeSize && bytes.HasPrefix(buffer, []byte(probeHeader)) {
			_, _ = u.conn.WriteToUDPAddrPort(append([]byte(answerHeader), ids[:]...), from) // it asks again
			continue
		}
		u.mu.Lock()
		delete(u.awaited, ids)
		u.mu.Unlock()
	}
}

// Probe implements Network. It sends from the cluster port if it has that, as a node does. Firewalls
// may then let in what looks like an answer.
func (u *udp) Probe(ctx context.Context, targets []Target) ([]Target, error) {
	if u.conn == nil {
		if err := u.open(ctx, ":0"); err != nil {
			return nil, err
		}
	}

	addrs := make([][]netip.AddrPort, len(targets))
	pace.Parallel(targets, func(i int, t Target) { addrs[i] = resolve(ctx, t.Addr) })
	ids := make([]probeIDs, len(targets))
	awaited := map[probeIDs][]netip.AddrPort{}
	for i, t := range targets {
		if t.Listens && len(addrs[i]) > 0 {
			ids[i] = newProbeIDs()
			awaited[ids[i]] = addrs[i]
		}
	}
	u.sendUntilAnswered(ctx, awaited)

	found := slices.Clone(targets)
	for i := range found {
		found[i].Unresolved = len(addrs[i]) == 0
		found[i].Silent = awaited[ids[i]] != nil
	}
	return found, nil
}

// sendUntilAnswered deletes the probes that are answered in time.
func (u *udp) sendUntilAnswered(ctx context.Context, probes map[probeIDs][]netip.AddrPort) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()

	u.mu.Lock()
	defer u.mu.Unlock()
	u.awaited = probes
	for len(probes) > 0 && ctx.Err() == nil {
		for ids, addrs := range probes {
			packet := make([]byte, probeSize)
			copy(packet, probeHeader+string(ids[:]))
			for _, addr := range addrs {
				_, _ = u.conn.WriteToUDPAddrPort(packet, addr) // then no answer comes
			}
		}

		u.mu.Unlock()
		pace.Sleep(ctx, probeEvery)
		u.mu.Lock()
	}
	u.awaited = nil
}

// resolve returns nil for a name without an address.
func resolve(ctx context.Context, addr string) (found []netip.AddrPort) {
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()

	// An address book has only valid addresses, and every failure of a lookup has the same remedy.
	name, digits, _ := net.SplitHostPort(addr)
	port, _ := strconv.ParseUint(digits, 10, 16)
	ips, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", name)

	for _, ip := range ips[:min(len(ips), maxProbed)] {
		found = append(found, netip.AddrPortFrom(ip.Unmap(), uint16(port)))
	}
	return found
}
