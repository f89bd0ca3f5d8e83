package listener

import (
	"cmp"
	"context"
	"net"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/foxmq/foxmq/internal/listener/quic"
	"github.com/foxmq/foxmq/internal/listener/websocket"
	"github.com/foxmq/foxmq/internal/platform"
	"github.com/foxmq/foxmq/internal/tlsutil"
	"github.com/foxmq/foxmq/internal/util/cores"
	"github.com/foxmq/foxmq/internal/util/socket"
)

// Set holds the open listeners of a node.
type Set struct {
	cfg        Config
	open       []*Socket
	handshakes *Handshakes           // shared by the TLS and QUIC listeners
	proxied    []*ProxyListener      // the PROXY protocol layers within the listeners
	websockets []*websocket.Listener // started by Run
	quic       []*quic.Listener      // started by Run

	certificates      *Certificates            // those of the node's settings; nil: no listener needs them
	tableCertificates map[string]*Certificates // by listener, for the tables with TLS
	adminCertificates *Certificates            // nil: the admin listener has no certificate of its own
}

// Socket is a listener on one address. A listener whose address is a name may have several.
type Socket struct {
	net.Listener
	spec *Spec
}

// Name returns the listener's name.
func (s *Socket) Name() string { return s.spec.Name }

// MaxConnections returns the limit for all sockets of the listener together; 0: it has none.
func (s *Socket) MaxConnections() int { return s.spec.MaxConnections }

// Queued returns how many connections wait in the listener below; see socket.Queued.
func (s *Socket) Queued() (int, bool) { return socket.Queued(s.Listener) }

// Open opens all listeners that the configuration asks for. After an error none is open.
func Open(cfg Config) (*Set, error) {
	cfg.Network = cmp.Or(cfg.Network, platform.System)
	s := &Set{
		cfg:        cfg,
		handshakes: NewHandshakes(max(1, cores.Count()/2)), // half of the processors stay free for connected clients
	}
	if err := s.openCertificates(); err != nil {
		return nil, err
	}

	for _, p := range cfg.plan() {
		if err := s.listen(p); err != nil {
			s.Close()
			return nil, err
		}
	}
	return s, nil
}

// Run starts the listeners' background goroutines in the group. They run until ctx ends.
func (s *Set) Run(ctx context.Context, group *errgroup.Group) {
	for _, web := range s.websockets {
		group.Go(func() error { return web.Run(ctx) })
	}
	for _, l := range s.quic {
		group.Go(func() error { return l.Run(ctx) })
	}
	for _, certificates := range s.allCertificates() {
		group.Go(func() error { return certificates.Run(ctx) })
	}
}

// Addr returns the first address of the listener with this name, or nil if that is not open.
func (s *Set) Addr(name string) net.Addr {
	for _, l := range s.open {
		if l.Name() == name {
			return l.Addr()
		}
	}
	return nil
}

// Bound is an open listener.
type Bound struct {
	*Spec
	IsTable   bool     // a [[listener]] table defines it, not the node's settings
	Addresses []string // those of its sockets
}

// List returns the open listeners: those of the flags, and then those of the tables.
func (s *Set) List() (all []Bound) {
	for _, l := range s.open {
		// The sockets of one listener follow each other.
		if len(all) == 0 || all[len(all)-1].Name != l.Name() {
			isTable := slices.ContainsFunc(s.cfg.Tables, func(table Spec) bool { return table.Name == l.Name() })
			all = append(all, Bound{Spec: l.spec, IsTable: isTable})
		}

		last := &all[len(all)-1]
		last.Addresses = append(last.Addresses, l.Addr().String())
	}
	return all
}

// All returns the listeners' sockets, for the broker to serve.
func (s *Set) All() (all []net.Listener) {
	for _, l := range s.open {
		all = append(all, l)
	}
	return all
}

// Close closes the listeners. It is needed only if the broker never served them.
func (s *Set) Close() {
	for _, l := range s.open {
		_ = l.Close()
	}
}

// Stats has the listeners' counters for connections that have not reached the broker.
type Stats struct {
	TLS   HandshakeStats
	Proxy ProxyStats
	Web   websocket.Stats

	RevocationLists []tlsutil.ListWarning `json:",omitempty"`
}

// Stats returns the counters, summed over all listeners.
func (s *Set) Stats() Stats {
	all := Stats{TLS: s.handshakes.Stats(), RevocationLists: s.listWarnings()}
	for _, p := range s.proxied {
		one := p.Stats()
		all.Proxy.Waiting += one.Waiting
		all.Proxy.Refused += one.Refused
	}
	for _, web := range s.websockets {
		one := web.Stats()
		all.Web.Waiting += one.Waiting
		all.Web.Refused += one.Refused
	}
	return all
}

// QUIC returns the counters of the QUIC listeners together, or nil if there is none.
func (s *Set) QUIC() *quic.Stats {
	if len(s.quic) == 0 {
		return nil
	}

	var all quic.Stats
	for _, l := range s.quic {
		one := l.Stats()
		all.Waiting += one.Waiting
		all.Refused += one.Refused
		all.RefusedStreams += one.RefusedStreams
	}
	return &all
}
