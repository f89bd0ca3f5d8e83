//go:build unix

package speed

import (
	"fmt"
	"math/rand/v2"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/client"
	"github.com/foxmq/foxmq/internal/client/bench"
	"github.com/foxmq/foxmq/internal/mqtt"
	"github.com/foxmq/foxmq/test/kit"
)

// race is two messages that are published on different nodes, one shortly after the other.
type race struct {
	gap   time.Duration
	nodes func(*rand.Rand) (earlier, later int)
	won   figure // how often the earlier one is delivered first
}

// racesOf returns a race for each gap.
func racesOf(suffix string, nodes func(*rand.Rand) (int, int)) (races []race) {
	for _, ms := range []int{1, 5, 20} {
		won := figure{fmt.Sprintf("%d ms apart%s", ms, suffix), scaled(100, "%.0f %%")}
		races = append(races, race{time.Duration(ms) * time.Millisecond, nodes, won})
	}
	return races
}

// quietRaces are run between any two nodes of a cluster without other load.
func quietRaces(name, network string, delay time.Duration) trial {
	races := racesOf("", func(rng *rand.Rand) (int, int) {
		nodes := rng.Perm(4)
		return nodes[0], nodes[1]
	})
	return trial{
		name: name,
		link: link{Delay: delay},
		once: true,
		rows: raceRows(network, races),
		run: func(t *testing.T, b broker) sample {
			return runRaces(t, b, races, 40*time.Millisecond)
		},
	}
}

// busyRaces are run between node 0, which has a steady load, and another node.
func busyRaces(name, network string, delay time.Duration) trial {
	races := append(
		racesOf(", the earlier on a busy node", func(rng *rand.Rand) (int, int) { return 0, 1 + rng.IntN(3) }),
		racesOf(", the later on a busy node", func(rng *rand.Rand) (int, int) { return 1 + rng.IntN(3), 0 })...)
	steady := bench.Workload{
		Publishers: 2, Subscribers: 2, QoS: 1, Size: 256, Window: 10_000, Inflight: 1000, Rate: 5000,
	}
	return trial{
		name: name,
		link: link{Delay: delay},
		once: true,
		rows: raceRows(network, races),
		run: func(t *testing.T, b broker) (s sample) {
			busy := broker{Broker: bench.Broker{Addrs: b.Addrs[:1]}}
			result := beside(t, steady, busy, func() { s = runRaces(t, b, races, 4*time.Millisecond) })
			s.problem = result.Note
			return s
		},
	}
}

func raceRows(network string, races []race) (rows []row) {
	prefix := "the earlier comes first, " + network + ": "
	for _, r := range races {
		rows, prefix = append(rows, row{prefix + r.won.name, r.won, noLess}), "… "
	}
	return rows
}

// runRaces runs the races in turn, with random pauses below a limit between them. A race does not
// count if this process was late with the second message.
func runRaces(t *testing.T, b broker, races []race, pause time.Duration) (s sample) {
	length := time.Duration(*rounds) * *duration
	next := listen(t, b.Addrs[3], "race", 2*int(length.Milliseconds()+1))
	var publish []func(string)
	for _, addr := range b.Addrs {
		publish = append(publish, racer(t, addr))
	}
	var punctual []bool
	rng := rand.New(rand.NewPCG(1, 1))
	for i, end := 0, time.Now().Add(length); time.Now().Before(end); i++ {
		r := races[i%len(races)]
		earlier, later := r.nodes(rng)
		time.Sleep(time.Duration(rng.Int64N(int64(pause))))
		due := time.Now().Add(r.gap)
		publish[earlier](fmt.Sprint("earlier", i))
		sleepUntil(due)
		punctual = append(punctual, time.Since(due) < 400*time.Microsecond+r.gap/10)
		publish[later](fmt.Sprint("later", i))
	}
	place := map[string]int{}
	for i := range 2 * len(punctual) {
		place[next().payload] = i
	}
	for first, r := range races {
		wins, tries := 0, 0
		for i := first; i < len(punctual); i += len(races) {
			if !punctual[i] {
				continue
			}
			if tries++; place[fmt.Sprint("earlier", i)] < place[fmt.Sprint("later", i)] {
				wins++
			}
		}
		if tries > 0 {
			s.addEstimate(r.won, shareOf(wins, tries))
		}
		s.text = append(s.text, fmt.Sprint("of ", tries))
	}
	return s
}

// racer connects, and returns a function that publishes. It writes to the socket itself, since a
// client's writer may run later.
func racer(t *testing.T, addr string) func(payload string) {
	conn, err := net.Dial("tcp", addr)
	check(t, err)
	c, err := client.Connect(kit.Context(t), conn, client.Options{})
	check(t, err)
	t.Cleanup(c.Close)
	return func(payload string) {
		_, err := conn.Write((&mqtt.Publish{Topic: "race", Payload: []byte(payload)}).Append(nil, mqtt.V5))
		check(t, err)
	}
}

// sleepUntil sleeps in the kernel, because Go's timers may be a millisecond late.
func sleepUntil(due time.Time) {
	for left := time.Until(due); left > 0; left = time.Until(due) {
		timeout := syscall.NsecToTimeval(left.Nanoseconds())
		syscall.Select(0, nil, nil, nil, &timeout)
	}
}
