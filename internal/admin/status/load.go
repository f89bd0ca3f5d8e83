package status

import (
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/gossip"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/cores"
)

// loadReadings is how many readings the load is computed from. They span 5 s.
const loadReadings = 6

// reading is what one check has found.
type reading struct {
	at        time.Time
	node      node.Status
	peers     []gossip.PeerStatus
	processor cores.Times
}

func (r *reading) peer(member int) gossip.PeerStatus {
	return container.Find(r.peers, func(p gossip.PeerStatus) bool { return p.Member == member })
}

// readings are the latest readings, oldest first. Its methods need at least one.
type readings []*reading

func (rs readings) ends() (first, last *reading) { return rs[0], rs[len(rs)-1] }

// perSecond returns the rate of something that has grown by so much during the readings.
func (rs readings) perSecond(growth float64) float64 {
	first, last := rs.ends()
	return max(0, growth) / max(checkInterval, last.at.Sub(first.at)).Seconds()
}

// mostly reports whether a condition holds in more than half of a full set of readings.
func (rs readings) mostly(holds func(*reading) bool) bool {
	return container.Count(rs, holds) > loadReadings/2
}

// loadMeter turns a node's counters into its present load.
type loadMeter struct {
	readings readings
	catchUp  catchUp

	load     *inspect.Load // immutable
	shortage shortage
}

// add takes a reading, and computes the load anew.
func (m *loadMeter) add(r *reading) {
	if len(m.readings) == loadReadings {
		m.readings = slices.Delete(m.readings, 0, 1)
	}
	m.readings = append(m.readings, r)

	w := m.readings
	m.load = &inspect.Load{Processor: w.processor(), Traffic: w.traffic(), CatchUp: m.catchUp.update(&r.node, r.at)}
	m.load.Pause, m.load.PausesFor = w.pause()
	m.shortage = w.shortage(m.load)
}

// loadWith returns the load. A node can learn of its peers and be ready between two readings; until
// the next one, they are listed without traffic.
func (m *loadMeter) loadWith(peers []gossip.PeerStatus) *inspect.Load {
	if m.load == nil || len(m.load.Traffic) > 0 {
		return m.load
	}

	load := *m.load
	load.Traffic = readings{{peers: peers}}.traffic()
	return &load
}

// muchWork is the processor time between two readings beside which close watching costs little.
const muchWork = checkInterval / 10

// mayLackProcessor reports whether it is worth watching the processor closely. For an idle node it
// is not.
func (m *loadMeter) mayLackProcessor(wokeLate bool) bool {
	n := len(m.readings)
	if n < 2 {
		return false
	}

	before, now := &m.readings[n-2].node, &m.readings[n-1].node
	waits := before.PoolCount > 0 && now.PoolCount > 0 || now.Gap.Lag > 0 || now.Pause > 0
	works := m.readings[n-1].processor.Used-m.readings[n-2].processor.Used > muchWork
	return now.Gap.By != "" || now.Round > before.Round && (wokeLate || waits || works)
}

func (rs readings) processor() *inspect.Processor {
	first, last := rs.ends()
	before, now := first.processor, last.processor
	if now.Used == 0 {
		return nil
	}
	return &inspect.Processor{
		Cores:   cores.Count(),
		Seconds: now.Used.Seconds(),
		Used:    rs.perSecond((now.Used - before.Used).Seconds()),
		Queued:  rs.perSecond((now.Queued - before.Queued).Seconds()),
		Stopped: min(1, rs.perSecond((now.Stopped - before.Stopped).Seconds())),
	}
}

func (rs readings) traffic() []inspect.Traffic {
	first, last := rs.ends()
	return container.Map(last.peers, func(now gossip.PeerStatus) inspect.Traffic {
		before := first.peer(now.Member)
		return inspect.Traffic{
			Member: now.Member,
			In:     inspect.ByteRate(rs.perSecond(float64(now.Wire.In) - float64(before.Wire.In))),
			Out:    inspect.ByteRate(rs.perSecond(float64(now.Wire.Out) - float64(before.Wire.Out))),
		}
	})
}

// pause returns the average seconds that the node keeps between its events, and for which members.
func (rs readings) pause() (seconds float64, members []int) {
	var pause, latest time.Duration
	late := map[int]time.Duration{}
	for i, r := range rs[1:] {
		if r.node.Own == rs[i].node.Own { // without events, the figures are old
			continue
		}
		pause += r.node.Pause / time.Duration(len(rs)-1)
		for _, p := range r.node.Peers {
			if p.Connected && p.Late > r.node.Pause { // otherwise the pause is for somebody else, such as a newcomer
				late[p.Member] += p.Late
				latest = max(latest, late[p.Member])
			}
		}
	}
	if pause < time.Millisecond {
		return 0, nil
	}

	for member, by := range late {
		if by > latest/2 {
			members = append(members, member)
		}
	}
	slices.Sort(members)
	return pause.Seconds(), members
}
