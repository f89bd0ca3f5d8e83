package websocket

import (
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
)

// clientAddr returns the client's address, without a port, that trusted proxies report in X-Forwarded-For, or nil. Each proxy appends
// the address of its own client. So the list is read from the end, up to the first address that is not a trusted proxy. Earlier
// entries may be forged.
func (l *Listener) clientAddr(r *http.Request) net.Addr {
	client, err := netip.ParseAddrPort(r.RemoteAddr)
	if err != nil || !l.trusts(client.Addr()) {
		return nil
	}
	hops := strings.Split(strings.Join(r.Header.Values("X-Forwarded-For"), ","), ",")
	var found netip.Addr
	for _, hop := range slices.Backward(hops) {
		ip, ok := parseHop(strings.TrimSpace(hop))
		if !ok {
			break
		}
		if found = ip; !l.trusts(ip) {
			break
		}
	}
	if !found.IsValid() {
		return nil
	}
	return &net.TCPAddr{IP: found.AsSlice()}
}

func (l *Listener) trusts(ip netip.Addr) bool {
	ip = ip.Unmap().WithZone("")
	return slices.ContainsFunc(l.config.TrustedProxies, func(p netip.Prefix) bool { return p.Contains(ip) })
}

// parseHop parses an address as proxies write it: with or without a port, IPv6 with or without brackets.
func parseHop(hop string) (netip.Addr, bool) {
	if addrPort, err := netip.ParseAddrPort(hop); err == nil {
		return addrPort.Addr().Unmap().WithZone(""), true
	}
	ip, err := netip.ParseAddr(strings.TrimSuffix(strings.TrimPrefix(hop, "["), "]"))
	return ip.Unmap().WithZone(""), err == nil
}
