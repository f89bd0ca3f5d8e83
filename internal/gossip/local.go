package gossip

import (
	"net"
	"time"
)

// localRTT bounds the shortest round trip to a peer on the same computer. The address alone is not enough: behind a tunnel, a
// distant peer has a local address too.
const localRTT = 2 * time.Millisecond

// Local reports whether the peer is connected and runs on the same computer.
func (v *View) Local(peer int) bool {
	p := v.peer(peer)
	if p == nil {
		return false
	}
	l := p.currentLink()
	if l == nil {
		return false
	}
	here, _ := l.conn.LocalAddr().(*net.UDPAddr)
	there, _ := l.conn.RemoteAddr().(*net.UDPAddr)
	return here != nil && there != nil && (there.IP.IsLoopback() || there.IP.Equal(here.IP)) && l.conn.ConnectionStats().MinRTT < localRTT
}
