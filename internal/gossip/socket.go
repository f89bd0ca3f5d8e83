package gossip

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
)

// ErrSocket is wrapped by the error of a socket that cannot be opened.
var ErrSocket = errors.New("open gossip socket")

// openSocket opens the UDP socket that the QUIC transport uses for listening and dialling.
func openSocket(ctx context.Context, addr string) (net.PacketConn, error) {
	var config net.ListenConfig
	conn, err := config.ListenPacket(ctx, "udp", addr)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrSocket, err)
	}
	return conn, nil
}

// resolve returns the addresses of a host:port that the local socket can reach; there is at least one.
func resolve(ctx context.Context, addr string, local net.Addr) ([]netip.AddrPort, error) {
	host, portText, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil {
		return nil, fmt.Errorf("bad port in %q: %w", addr, err)
	}
	ips, err := net.DefaultResolver.LookupNetIP(ctx, family(local), host)
	if err != nil {
		return nil, err
	}
	if len(ips) == 0 { // happens for .onion names, for which Go asks no DNS server
		return nil, fmt.Errorf("%s has no address", host)
	}
	all := make([]netip.AddrPort, len(ips))
	for i, ip := range ips {
		all[i] = netip.AddrPortFrom(ip.Unmap(), uint16(port))
	}
	return all, nil
}

// family returns the network for looking up names, for a socket bound to the local address.
func family(local net.Addr) string {
	udp, ok := local.(*net.UDPAddr)
	switch {
	case !ok || len(udp.IP) == 0 || (udp.IP.IsUnspecified() && udp.IP.To4() == nil):
		return "ip" // dual-stack socket
	case udp.IP.To4() != nil:
		return "ip4"
	}
	return "ip6"
}
