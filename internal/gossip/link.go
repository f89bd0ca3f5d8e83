package gossip

import (
	"sync"
	"time"

	"github.com/quic-go/quic-go"

	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/gossip/flow"
)

// link is the network path to another node, as one connection measures it.
type link struct {
	t    *Transport
	conn *quic.Conn
	lost flow.Losses

	mu    sync.Mutex // taken before peer.mu
	gauge flow.Gauge // guarded by mu
	bulk  flow.Bulk  // shared by all long answers; guarded by mu
}

func (t *Transport) newLink(conn *quic.Conn) *link { return &link{t: t, conn: conn} }

// measure returns the link's route and queue. The gauge learns only from these calls, so an idle
// link needs no timer.
func (l *link) measure() flow.Reading {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.gauge.Read(time.Now(), l.stats(), l.t.traffic)
}

func (l *link) stats() flow.Stats {
	s := l.conn.ConnectionStats()
	return flow.Stats{
		MinRTT:           s.MinRTT,
		LatestRTT:        s.LatestRTT,
		SmoothedRTT:      s.SmoothedRTT,
		MeanDeviation:    s.MeanDeviation,
		CongestionWindow: s.CongestionWindow,
		BytesSent:        s.BytesSent,
		PacketsSent:      s.PacketsSent,
		BytesLost:        l.bytesLost(),
	}
}

func (l *link) bytesLost() uint64 {
	return l.lost.Total(func() uint64 { return l.conn.ConnectionStats().BytesLost })
}

// fitBulk returns how many of the wanted bytes of a long answer to write at once.
func (l *link) fitBulk(wanted int) int {
	r := l.measure()

	l.mu.Lock()
	defer l.mu.Unlock()
	l.bulk.SetWait(l.t.waitBehind(r))
	return l.bulk.Fit(time.Now(), r, wanted)
}

// reserveBulk returns how long to wait before writing so many bytes of a long answer.
func (l *link) reserveBulk(now time.Time, bytes int) time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.bulk.Reserve(now, bytes)
}

// traffic returns the bytes of the present connections to peers, and of all answers to guests.
func (t *Transport) traffic() (in, out uint64) {
	var w Wire
	for _, p := range withoutSelf(t.peers()) {
		w = w.plus(p.currentConnection())
	}
	return w.In, w.Out + t.guests.counters.bytesServed.Load()
}

// Link returns the measurements of the link to a peer, and whether the peer is connected.
func (v *View) Link(peer int) (measured driver.Link, connected bool) {
	_, c := v.connected(peer)
	if c == nil {
		return measured, false
	}

	r := c.link.measure()
	measured = driver.Link{
		RoundTrip: int64(r.Route),
		Queue:     int64(r.Queue()),
		Shortest:  int64(r.MinRTT),
		Received:  c.conn.ConnectionStats().BytesReceived,
		Replies:   c.protocol >= 5,
	}
	if since := c.readingSince.Load(); since != 0 {
		measured.Reading = max(1, int64(time.Since(c.since))-since)
	}
	return measured, true
}
