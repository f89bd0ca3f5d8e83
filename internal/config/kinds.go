package config

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
)

// kinds are the texts that are checked, by the tag "is". Others, such as a file, are taken as they are.
var kinds = map[string]func(string) (any, error){
	"host:port": parseAddr,
	"name":      parseName,
	"server":    parseReference,
	"token":     parseToken,
	"networks":  parseNetworks,
	"sites":     parseOrigins,
	"filters":   parseFilters,
	"time,size": parseRetention,
}

// parseAddr reads where to listen; the host may be empty, and port 0 means any free one.
func parseAddr(s string) (any, error) {
	_, port, err := net.SplitHostPort(s)
	if err == nil {
		_, err = strconv.ParseUint(port, 10, 16)
	}
	if err != nil {
		return "", errors.New("want host:port, such as 0.0.0.0:1883 or [::]:1883")
	}
	return s, nil
}

// parseName reads a name or an address that clients reach this node by.
func parseName(s string) (any, error) {
	if s == "" || len(s) > 253 || strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r > '~' || r == ',' }) {
		return "", errors.New("want a host name or an IP address")
	}
	return s, nil
}

// ValidReference reports whether a text can be a Server Reference (MQTT 5, section 4.11): servers between spaces.
func ValidReference(s string) bool {
	return s != "" && len(s) <= 1024 && !strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r > '~' })
}

func parseReference(s string) (any, error) {
	if s != "" && !ValidReference(s) {
		return "", errors.New("want a host with or without a port, such as node0.example.org:1883")
	}
	return s, nil
}

// parseNetworks reads networks in CIDR notation; an address is a network of one.
func parseNetworks(s string) (any, error) {
	var all []netip.Prefix
	for _, part := range list(s) {
		p, err := parseNetwork(part)
		if err != nil {
			return nil, err
		}
		all = append(all, p)
	}
	return all, nil
}

func parseNetwork(s string) (netip.Prefix, error) {
	if ip, err := netip.ParseAddr(s); err == nil && ip.Zone() == "" {
		return netip.PrefixFrom(ip.Unmap(), ip.Unmap().BitLen()), nil
	}
	p, err := netip.ParsePrefix(s)
	if err != nil || p.Addr().Is4In6() {
		return netip.Prefix{}, fmt.Errorf("%q is not a network such as 192.0.2.0/24 or 2001:db8::/32", s)
	}
	return p.Masked(), nil
}

// parseOrigins reads web sites as browsers name them [RFC 6454, section 6.2]: scheme, host and port, and nothing more.
func parseOrigins(s string) (any, error) {
	all := list(s)
	for _, part := range all {
		u, err := url.Parse(part)
		if err != nil || u.Scheme == "" || u.Host == "" || part != u.Scheme+"://"+u.Host {
			return nil, fmt.Errorf("%q is not an origin such as https://example.org", part)
		}
	}
	return all, nil
}
