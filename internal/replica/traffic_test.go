package replica_test

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/mqtt/topic"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
)

// traffic draws commands of all kinds, and submits them. Each seed has its own few clients, topics
// and features, because a run with all of them at once would drive none to its limits.
type traffic struct {
	*rand.Rand
	*restarts

	clients  []string
	users    []string
	topics   []string
	filters  []string
	sizes    []int          // of payloads
	pauses   []int64        // between transactions, in ns
	expiries []uint32       // of sessions
	percent  map[string]int // see uses
}

func newTraffic(random *rand.Rand, r *restarts) *traffic {
	x := &traffic{Rand: random, restarts: r, percent: map[string]int{}}
	x.clients = append(fewOf(x, "x", "y", "z", "v", "w", "$foxmq/durable/d"), "x", "y")
	x.users = fewOf(x, "", "ann", "ann", "ben", "robot-1", "e\u0301", strings.Repeat("é", 200))
	x.topics = append(fewOf(x,
		"t/1", "t/2", "t/3", "t/4", "t", "u", "$to/x", "$to/y/z",
		"spBv1.0/g/NBIRTH/n", "$foxmq/presence", "$SYS/broker/connection/x/state",
	), "t/1")
	x.filters = fewOf(x,
		"#", "#", "t/+", "t/1", "t/#", "$to/#", "$SYS/#", "$sparkplug/#",
		"$share/g/#", "$share/g/#", "$share/h/t/1", byClient, byTopic, topic.ExclusivePrefix+"t/1",
		"$queue/a/#", "$queue/a/#", "$queue/a", "$queue/a.dead/#", "$queue/b/t/+",
		"$foxmq/claim/a", "$foxmq/claim/a", "$foxmq/claim/b", "$foxmq/presence/#", "$foxmq/holder/#",
	)
	x.sizes = append(fewOf(x, 0, 1, 1, 2, 100, 600, 1500, 5000), 1)
	x.pauses = append(fewOf[int64](x, 1, 1e3, 1e6, 1e8, 6e8, 2e9), 1, 1e6)
	x.expiries = append(fewOf[uint32](x, 0, 0, 2, 99, 9999, command.Never), 99)
	return x
}

func fewOf[T any](x *traffic, list ...T) (few []T) {
	for range 2 + x.IntN(6) {
		few = append(few, anyOf(x, list...))
	}
	return few
}

// orZero returns one of the values, or the zero value.
func orZero[T any](x *traffic, list ...T) (value T) {
	if i := x.IntN(len(list) + 1); i < len(list) {
		return list[i]
	}
	return value
}

func (x *traffic) oneIn(n int) bool { return x.IntN(n) == 0 }

// uses is true for a feature never, rarely or mostly, depending on the seed.
func (x *traffic) uses(feature string) bool {
	percent, known := x.percent[feature]
	if !known {
		percent = anyOf(x, 0, 0, 5, 15, 40, 80)
		x.percent[feature] = percent
	}
	return x.IntN(100) < percent
}

func (x *traffic) halfOf(list []uint64) []uint64 {
	return slices.DeleteFunc(slices.Clone(list), func(uint64) bool { return x.oneIn(2) })
}

func (x *traffic) pastIndex() uint64           { return x.Uint64N(x.Index() + 1) }
func (x *traffic) client() replica.ClientFacts { return x.FactsOf(anyOf(x, x.clients...)) }
func (x *traffic) member() int                 { return anyOf(x, x.members.Members...).Number }

// node returns a member or follower.
func (x *traffic) node() int {
	if followers := x.Followers().Followers; len(followers) > 0 && x.oneIn(2) {
		return anyOf(x, followers...).Number
	}
	return orZero(x, x.member())
}

// step submits a command, a few that belong together, or none.
func (x *traffic) step() {
	if x.oneIn(200) {
		x.rareSequence()
	}
	if x.oneIn(4) {
		x.operate()
		return
	}

	c := x.client()
	if x.oneIn(6) {
		c.Conn = anyOf(x, append(x.ConnsWithoutSession(), c.Conn)...)
	}

	switch {
	case c.Connected && x.oneIn(8) && x.uses("faulty nodes"):
		x.submit(c.Conn.Node, x.faulty(c))
	case c.Connected && !x.oneIn(12), c.Conn.Number > 0 && x.oneIn(12):
		x.submit(c.Conn.Node, x.request(c))
	case c.Connected || x.oneIn(3):
		x.submit(x.node(), x.connect(c.ID))
	}
}

// faulty returns a command that decodes, but that perhaps no correct node would submit.
func (x *traffic) faulty(c replica.ClientFacts) command.Command {
	cmd := anyFields{x.Rand, x.Machine}.command()
	if f := reflect.ValueOf(cmd).Elem().FieldByName("Connection"); f.IsValid() {
		f.SetUint(c.Conn.Number)
	}
	return cmd
}

// submit orders a command, whole or cut. It skips one that is nil, or not valid at the level.
func (x *traffic) submit(node int, cmd command.Command) {
	if cmd == nil || !x.Decodes(cmd) {
		return
	}

	for _, part := range x.cut(cmd) {
		x.now = max(x.now, x.EventTime()) // the nodes' clocks follow a step
		x.now += anyOf(x, x.pauses...)
		if x.oneIn(40) && x.uses("standstills") {
			x.now += anyOf[int64](x, 40, 700, 4000) * second
		}

		x.lag = 0
		if x.Level() >= level.ArrivalTimes && x.uses("lag") {
			x.lag = anyOf[int64](x, 1, 2*second, 300*second)
		}

		if x.oneIn(50) { // nodes flush at different times
			x.twin.Flush(func(_, _ []byte) {})
		}
		x.order(node, part)
	}
}

// cut returns the transactions that carry a command. The last one is sometimes lost.
func (x *traffic) cut(cmd command.Command) []command.Command {
	const at = 99

	whole := cmd.Append(nil)
	var both []command.Command
	switch {
	case len(whole) > command.PieceSize:
		both = append(both, new(command.PieceOf(whole, 0)), new(command.PieceOf(whole, 1)))
	case len(whole) > 500 && x.oneIn(3) && x.uses("fragments"):
		head := command.Span{Total: len(whole), Data: whole[:at]}
		tail := command.Span{Total: len(whole), Offset: at, Data: whole[at:]}
		both = anyOf(x,
			[]command.Command{&command.Part{Span: head}, &command.Part{Span: tail}},
			[]command.Command{&command.Fragment{Span: head}, &command.Fragment{Span: tail}},
		)
	default:
		return []command.Command{cmd}
	}
	return both[:anyOf(x, 1, 2, 2)]
}
