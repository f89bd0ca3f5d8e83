package config

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/util/files"
)

// kinds has the parser for each value of a setting's struct tag "is". Kinds without a parser, such
// as "file", accept any text.
var kinds = map[string]func(string) (any, error){
	"host:port": parseAddr,
	"name":      parseName,
	"server":    parseReference,
	"token":     parseToken,
	"networks":  listOf(ParseNetwork),
	"origins":   listOf(parseOrigin),
	"filters":   listOf(parseFilter),
	"time,size": parseRetention,
}

// parseAddr reads a listening address. The host may be empty, and port 0 means any free port.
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

// parseName reads a host name or an IP address by which clients reach this node.
func parseName(s string) (any, error) {
	if s == "" || len(s) > 253 ||
		strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r > '~' || r == ',' }) {
		return "", errors.New("want a host name or an IP address")
	}
	return s, nil
}

// ValidReference reports whether a text can be a Server Reference (MQTT 5, section 4.11): a list of
// servers separated by spaces.
func ValidReference(s string) bool {
	return s != "" && len(s) <= 1024 && !strings.ContainsFunc(s, func(r rune) bool { return r < ' ' || r > '~' })
}

func parseReference(s string) (any, error) {
	if s != "" && !ValidReference(s) {
		return "", errors.New("want a host with or without a port, such as node0.example.org:1883")
	}
	return s, nil
}

// listOf returns the parser of a list whose elements are separated by commas.
func listOf[T any](parse func(string) (T, error)) func(string) (any, error) {
	return func(s string) (any, error) {
		var all []T
		for _, part := range SplitList(s) {
			element, err := parse(part)
			if err != nil {
				return nil, err
			}
			all = append(all, element)
		}
		return all, nil
	}
}

// ParseNetwork reads one network in CIDR notation, or one address.
func ParseNetwork(s string) (netip.Prefix, error) {
	if ip, err := netip.ParseAddr(s); err == nil && ip.Zone() == "" {
		return netip.PrefixFrom(ip.Unmap(), ip.Unmap().BitLen()), nil
	}
	p, err := netip.ParsePrefix(s)
	if err != nil || p.Addr().Is4In6() {
		return netip.Prefix{}, fmt.Errorf("%q is not a network such as 192.0.2.0/24 or 2001:db8::/32", s)
	}
	return p.Masked(), nil
}

// parseOrigin reads a web origin [RFC 6454, section 6.2]: only a scheme, a host and an
// optional port.
func parseOrigin(s string) (string, error) {
	if u, err := url.Parse(s); err != nil || u.Scheme == "" || u.Host == "" || s != u.Scheme+"://"+u.Host {
		return "", fmt.Errorf("%q is not an origin such as https://example.org", s)
	}
	return s, nil
}

// ParseRetention reads a retention limit: a time, a size, or both separated by a comma. A part that
// is not given is 0.
func ParseRetention(s string) (age time.Duration, size int64, err error) {
	if s == "0" || s == "off" {
		return 0, 0, nil
	}
	for _, part := range SplitList(s) {
		var ok bool
		switch unit := part[len(part)-1:]; {
		case strings.ContainsAny(unit, "BbiIKkMGgTt") && size == 0: // a lone m means minutes
			size, err = ParseSize(part)
			ok = size >= 1<<20
		case strings.ContainsAny(part, "smhd") && age == 0:
			age, err = ParseTime(part, time.Second, 36500*day)
			ok = true
		}
		if !ok || err != nil {
			return 0, 0, errors.New(
				"want a time from 1s, a size from 1MiB, or both, with units: 24h, 10GiB or 7d,500MiB; or off",
			)
		}
	}
	return age, size, nil
}

// PortableRetention respells a valid retention limit so that every release reads it. That may round
// its size up.
func PortableRetention(s string) string {
	parts := SplitList(s)
	for i, part := range parts {
		if _, size, _ := ParseRetention(part); size > 0 {
			const most = 1 << 60 // earlier releases read at most 31 bits before the unit
			unit := int64(1 << 10)
			for min(size, most)/unit > 1<<30 {
				unit <<= 10
			}
			parts[i] = FormatSize((min(size, most) + unit - 1) / unit * unit)
		}
	}
	return strings.Join(parts, ",")
}

func parseRetention(s string) (any, error) {
	_, _, err := ParseRetention(s)
	return s, err
}

func parseFilter(s string) (string, error) {
	if !topic.ValidFilter(s) {
		return "", fmt.Errorf("%q is not a topic filter such as camera/+/frames or private/#", s)
	}
	return s, nil
}

// Bounds on the token of the admin listener, in bytes. A shorter one could be guessed.
const (
	minToken = 16
	maxToken = 1024
)

// Token returns the token that was given directly or in a file, or "" if there is none.
func Token(token, file string) (string, error) {
	if token != "" && file != "" {
		return "", errors.New("both admin-token and admin-token-file are set")
	}
	if file == "" {
		return token, nil
	}
	token, err := files.ReadSecret(file)
	if err != nil {
		return "", fmt.Errorf("admin-token-file: %w", err)
	}
	if token == "" {
		err = errNoToken
	} else {
		_, err = parseToken(token)
	}
	if err != nil {
		return "", fmt.Errorf("admin-token-file: %s: %w", file, err)
	}
	return token, nil
}

var errNoToken = fmt.Errorf("want a token of %d to %d characters, such as openssl rand -hex 32 writes",
	minToken, maxToken)

// parseToken accepts an empty text, or a token that fits into an HTTP header as one word.
func parseToken(s string) (any, error) {
	if s == "" {
		return "", nil
	}
	if len(s) < minToken || len(s) > maxToken {
		return "", errNoToken
	}
	if strings.ContainsFunc(s, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return "", errors.New("want a token of ASCII characters without spaces, on one line")
	}
	return s, nil
}
