package listener

import (
	"github.com/foxmq/foxmq/internal/listener/quic"
	"github.com/foxmq/foxmq/internal/listener/websocket"
)

// Stats has the listeners' counters for connections that have not reached the broker.
type Stats struct {
	TLS   HandshakeStats
	Proxy ProxyStats
	Web   websocket.Stats
}

// Stats returns the counters, summed over all listeners.
func (s *Set) Stats() Stats {
	all := Stats{TLS: s.handshakes.Stats()}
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

// QUIC returns the counters of the QUIC listener, or nil if there is none.
func (s *Set) QUIC() *quic.Stats {
	if s.quic == nil {
		return nil
	}
	return new(s.quic.Stats())
}
