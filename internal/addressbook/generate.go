package addressbook

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"fmt"
	"net/netip"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// NewKey returns a new private key for a node.
func NewKey() (*ecdsa.PrivateKey, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("generate key: %w", err)
	}
	return key, nil
}

// Generate returns a book with a new key for each address, and the private keys in the same order.
func Generate(addrs []string) (*Book, []*ecdsa.PrivateKey, error) {
	b := &Book{Members: make([]Member, len(addrs))}
	keys := make([]*ecdsa.PrivateKey, len(addrs))
	for i, addr := range addrs {
		key, err := NewKey()
		if err != nil {
			return nil, nil, err
		}
		keys[i] = key
		b.Members[i] = Member{Key: &key.PublicKey, Addr: addr}
	}
	if err := b.Validate(); err != nil {
		return nil, nil, err
	}
	return b, keys, nil
}

// Range returns the addresses of an IP address with the ports from start to end, inclusive.
func Range(ip netip.Addr, start, end uint16) ([]string, error) {
	n := int(end) - int(start) + 1
	if start == 0 || n < 1 || n > event.MaxMembers {
		return nil, fmt.Errorf("from port %d to %d: want 1 to %d ports, upwards", start, end, event.MaxMembers)
	}
	addrs := make([]string, n)
	for i := range addrs {
		addrs[i] = netip.AddrPortFrom(ip, start+uint16(i)).String()
	}
	return addrs, nil
}
