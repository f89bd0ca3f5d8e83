package listener

import (
	"github.com/foxmq/foxmq/internal/listener/quic"
	"github.com/foxmq/foxmq/internal/listener/websocket"
)

// Stats is what all listeners have counted of connections that were not with the broker yet.
type Stats struct {
	TLS   HandshakeStats
	Proxy ProxyStats
	Web   websocket.Stats
}

// Stats returns what the listeners have counted.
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

// QUIC returns what the listener for QUIC has counted; nil if there is none.
func (s *Set) QUIC() *quic.Stats {
	if s.quic == nil {
		return nil
	}
	return new(s.quic.Stats())
}
