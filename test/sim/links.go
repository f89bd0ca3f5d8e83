package sim

import "github.com/foxmq/foxmq/internal/consensus/event"

// Layout is the location of the members, which determines the ratios of the delays between them.
// Delays are scaled so that their mean over all pairs of members is the scenario's Delay.
type Layout int

// Layouts. Members are assigned to the locations in rotation.
const (
	Equal        Layout = iota // everyone is equally far from everyone
	TwoLocations               // one location on each side of an ocean
	Atlantic                   // two regions on each side of the Atlantic
	Global                     // seven regions, all over the world
	Remote                     // all are in one rack except the last member, which is 500 times as far away
)

// locations has the one-way delays between the locations of each layout. The diagonal is the delay
// within a location. For regions, the values are half the typical round trip of public clouds, in
// ms.
var locations = map[Layout][][]float64{
	Equal:        {{1}},
	TwoLocations: {{1, 60}, {60, 1}},
	Atlantic: {
		// Virginia, Ireland, Oregon, Frankfurt
		{1, 38, 32, 45},
		{38, 1, 65, 12},
		{32, 65, 1, 72},
		{45, 12, 72, 1},
	},
	Global: {
		// Virginia, Frankfurt, Tokyo, Oregon, Singapore, São Paulo, Mumbai
		{1, 45, 75, 32, 108, 58, 93},
		{45, 1, 112, 70, 78, 100, 55},
		{75, 112, 1, 48, 35, 128, 63},
		{32, 70, 48, 1, 80, 88, 110},
		{108, 78, 35, 80, 1, 163, 28},
		{58, 100, 128, 88, 163, 1, 150},
		{93, 55, 63, 110, 28, 150, 1},
	},
	Remote: {{1, 500}, {500, 1}},
}

func (l Layout) location(member, members int) int {
	if l == Remote {
		return (member + 1) / members // only the last member is at location 1
	}
	return member % len(locations[l])
}

// link is one direction between two members.
type link struct {
	mean int64 // delay in ns without faults
	cut  bool  // nothing arrives
	lag  int64 // factor by which the delay is longer than usual

	bottleneck *bottleneck // nil if the rate is unlimited
	queue      []*transfer // messages that the sender has not wholly sent
	queued     int         // their unsent bytes
	inFlight   int         // bytes that were sent and have not arrived

	received     uint64 // bytes that have arrived on this connection
	readingSince int64  // when the current message began to arrive; 0 between messages
	distortion   distortion
}

// extraDelay returns by how many ns the link is slower now than without faults and load.
func (l *link) extraDelay(now int64) int64 {
	extra := l.mean * max(0, l.lag-1)
	if l.bottleneck != nil {
		extra += max(0, l.bottleneck.free-now)
	}
	return extra
}

func newLinks(sc *Scenario) [][]link {
	n := sc.Members
	links := make([][]link, n)
	delay := func(i, j int) float64 {
		return locations[sc.Layout][sc.Layout.location(i, n)][sc.Layout.location(j, n)]
	}
	sum := 0.0
	for i := range n {
		links[i] = make([]link, n)
		for j := range i {
			sum += 2 * delay(i, j)
		}
	}
	scale := float64(sc.Delay) * float64(n*(n-1)) / sum
	for i := range n {
		for j := range n {
			if i != j {
				links[i][j].mean = int64(delay(i, j) * scale)
			}
		}
	}
	return links
}

// sizeOf estimates the size of a message in bytes from its hashes, signatures and payloads.
func sizeOf(m *event.Message) int {
	const head, hash, signed = 40, 40, 120
	size := head + hash*(len(m.Tips)+len(m.Want))
	for _, e := range m.Events {
		size += signed + len(e.Payload)
		if !m.Outlines {
			size += hash * len(e.Parents)
		}
	}
	return size
}
