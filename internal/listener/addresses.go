package listener

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"

	"github.com/foxmq/foxmq/internal/util/hint"
	"github.com/foxmq/foxmq/internal/util/socket"
)

func isHostAndPort(address string) bool {
	_, port, err := net.SplitHostPort(address)
	if err == nil {
		_, err = strconv.ParseUint(port, 10, 16)
	}
	return err == nil
}

// loopbacks are the addresses of localhost [RFC 6761, section 6.3], whatever the hosts file says.
var loopbacks = []netip.Addr{netip.AddrFrom4([4]byte{127, 0, 0, 1}), netip.IPv6Loopback()}

// literalAddresses returns the addresses that a host stands for, or nil if that needs a look-up.
func literalAddresses(host string) []netip.Addr {
	if host == "localhost" {
		return slices.Clone(loopbacks)
	}
	if ip, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{ip.Unmap()}
	}
	return nil
}

// bindAddresses returns the addresses of an exact listener's host, IPv4 first. There 0.0.0.0 stands
// only for IPv4, :: only for IPv6, and a name for all its addresses.
func bindAddresses(host string) ([]netip.Addr, error) {
	if all := literalAddresses(host); all != nil {
		return all, nil
	}

	all, err := net.DefaultResolver.LookupNetIP(context.Background(), "ip", host)
	for i, ip := range all {
		all[i] = ip.Unmap()
	}
	slices.SortFunc(all, netip.Addr.Compare)
	return slices.Compact(all), err
}

// bind opens a listener's sockets, by calling open with a network such as tcp4 and an address. Of a
// name's addresses, it skips those that this machine lacks, such as ::1 without IPv6.
func (p *planned) bind(open func(network, address string) (net.Addr, error)) error {
	network := kinds[p.Kind].network
	host, port, _ := net.SplitHostPort(p.Address)
	if !p.exact || host == "" || p.Kind == Unix {
		_, err := open(network, p.Address)
		return err
	}

	all, err := bindAddresses(host)
	if err != nil {
		return err
	}

	var lacking []error
	for _, ip := range all {
		version := "6"
		if ip.Is4() {
			version = "4"
		}

		at, err := open(network+version, net.JoinHostPort(ip.String(), port))
		switch {
		case err == nil:
			_, port, _ = net.SplitHostPort(at.String()) // the system may have chosen it
		case errors.Is(err, socket.ErrNoAddress), errors.Is(err, socket.ErrNoFamily):
			lacking = append(lacking, err)
		default:
			return err
		}
	}

	if len(lacking) == len(all) {
		return errors.Join(lacking...)
	}
	return nil
}

// reach returns the addresses on which a listener listens, or nil if that needs a look-up.
func (p *planned) reach() []netip.Addr {
	host, _, _ := net.SplitHostPort(p.Address)
	all := literalAddresses(host)

	switch {
	case host == "", !p.exact && len(all) == 1 && all[0].IsUnspecified():
		return []netip.Addr{netip.IPv4Unspecified(), netip.IPv6Unspecified()}
	case !p.exact && len(all) > 1:
		return all[:1]
	}
	return all
}

// collides reports whether two listeners cannot both be open.
func (p *planned) collides(other *planned) bool {
	if kinds[p.Kind].network != kinds[other.Kind].network {
		return false
	}
	if p.Kind == Unix {
		return filepath.Clean(p.Address) == filepath.Clean(other.Address)
	}

	host, port, _ := net.SplitHostPort(p.Address)
	otherHost, otherPort, _ := net.SplitHostPort(other.Address)
	number, _ := strconv.Atoi(port)
	otherNumber, _ := strconv.Atoi(otherPort)
	if number == 0 || number != otherNumber {
		return false
	}

	// Other systems let a socket for one address share its port with a socket for all.
	coversOthers := func(ip netip.Addr) bool { return ip.IsUnspecified() && runtime.GOOS == "linux" }
	for _, a := range p.reach() {
		for _, b := range other.reach() {
			if a == b || a.Is4() == b.Is4() && (coversOthers(a) || coversOthers(b)) {
				return true
			}
		}
	}
	return host == otherHost
}

// Collides reports whether the listeners of two tables cannot both be open.
func (s *Spec) Collides(other *Spec) bool {
	return (&planned{Spec: *s, exact: true}).collides(&planned{Spec: *other, exact: true})
}

// IsLocal reports whether only programs on this machine can reach the listener.
func (s *Spec) IsLocal() bool {
	host, _, _ := net.SplitHostPort(s.Address)
	all := literalAddresses(host)
	return s.Kind == Unix || len(all) > 0 && all[0].IsLoopback() && len(s.TrustedProxies) == 0
}

// CheckAddresses returns an error if two listeners need the same port or path. The admin listener
// counts unless it would fall back to a free port.
func (c *Config) CheckAddresses(adminFallsBack bool) error {
	all := c.plan()
	admin := &planned{Spec: Spec{Kind: MQTT, Address: c.AdminAddr}}

	for i, p := range all {
		if c.AdminAddr != "" && !adminFallsBack && p.collides(admin) {
			return hint.With(fmt.Errorf("%v at %s and admin-addr at %s need the same port", p, p.Address, c.AdminAddr),
				"give one of them another port")
		}

		for _, earlier := range all[:i] {
			if !p.collides(earlier) {
				continue
			}
			remedy := "give one of them another address"
			if earlier.ofFlags {
				remedy += ", or set " + kinds[earlier.Kind].off
			}
			return hint.With(fmt.Errorf("%v at %s and %v at %s cannot both listen",
				earlier, earlier.Address, p, p.Address), "%s", remedy)
		}
	}
	return nil
}

// PinPort writes the port that the system has chosen for a listener into the configuration.
func (c *Config) PinPort(name string, at net.Addr) {
	addresses := map[string]*string{
		MQTT:             &c.MQTTAddr,
		MQTTS:            &c.MQTTSAddr,
		WebSockets:       &c.WebSocketsAddr,
		SecureWebSockets: &c.SecureWebSocketsAddr,
		QUIC:             &c.QUICAddr,
		"admin":          &c.AdminAddr,
	}
	for i, table := range c.Tables {
		addresses[table.Name] = &c.Tables[i].Address
	}

	address := addresses[name]
	if address == nil || at.Network() == "unix" {
		return
	}
	host, _, err := net.SplitHostPort(*address)
	_, port, errAt := net.SplitHostPort(at.String())
	if err == nil && errAt == nil {
		*address = net.JoinHostPort(host, port)
	}
}

// bindsAll reports whether a listener with this address is bound to all addresses of the machine.
func bindsAll(address string) bool {
	host, _, err := net.SplitHostPort(address)
	ip, _ := netip.ParseAddr(host) // zero for a host name
	return err == nil && (host == "" || ip.IsUnspecified())
}
