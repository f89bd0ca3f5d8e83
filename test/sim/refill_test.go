package sim

import (
	"flag"
	"fmt"
	"testing"
)

var loadDelays = flag.Float64("loads", 0, "TestLoads runs each load for so many delays, and prints a table")

const (
	microsecond = 1000
	millisecond = 1000 * microsecond

	usualTurnaround = 200 * microsecond
)

// clientLoad is traffic on a track, and a row of the table.
type clientLoad struct {
	name  string
	venue venue
	start []func(*track)
}

// outcome is what a load costs for each message.
type outcome struct {
	delays float64 // from its submission until its own member has ordered it
	events float64
	rate   float64 // messages a second
}

// measure runs a load for so many δ. If plain is set, no member waits for clients.
func (l clientLoad) measure(t *testing.T, delays float64, plain bool) outcome {
	tr := newTrack(t, l.venue, nil, 1)
	tr.plain = plain
	tr.warmUp()
	for _, start := range l.start {
		start(tr)
	}
	tr.advance(tr.delays(100))

	tr.tally = tally{}
	tr.advance(tr.delays(delays))
	messages := float64(tr.tally.messages)
	return outcome{
		delays: float64(tr.tally.waited) / float64(tr.delay) / messages,
		events: float64(tr.tally.events) / messages,
		rate:   messages / float64(tr.delays(delays)) * 1e9,
	}
}

// window puts a client on each of these members that keeps so many messages under way. It sends the
// next one a turnaround after an answer, but at most one in 10 µs.
func window(size int, turnaround int64, members ...int) func(*track) {
	return func(tr *track) {
		for _, member := range members {
			r := tr.racers[member]
			var free int64
			var send func()
			send = func() {
				free = max(free+10*microsecond, tr.now+turnaround)
				tr.after(free-tr.now, func() { r.publish(send) })
			}

			begin := tr.fork(member + size).Int64N(tr.delays(6))
			for range size {
				tr.after(begin, send)
			}
		}
	}
}

// steady lets each of these members publish at a rate, whatever is ordered. The gaps are even, or
// those of a Poisson process.
func steady(perSecond int64, even bool, members ...int) func(*track) {
	return func(tr *track) {
		for _, member := range members {
			random := tr.fork(member)
			var send func()
			send = func() {
				tr.racers[member].publish(func() {})
				gap := 1e9 / perSecond
				if !even {
					gap = int64(float64(gap) * random.ExpFloat64())
				}
				tr.after(gap, send)
			}
			tr.after(random.Int64N(1e9/perSecond), send)
		}
	}
}

// requests lets clients of two members answer each other.
func requests(turnaround int64) func(*track) {
	return func(tr *track) {
		var send func(from int)
		send = func(from int) {
			tr.racers[from].publish(func() { tr.after(turnaround, func() { send(1 - from) }) })
		}
		send(0)
	}
}

// down disconnects the last member.
func down(tr *track) {
	last := tr.racers[tr.members-1]
	last.down = true
	for _, r := range tr.racers[:last.index] {
		r.driver.Disconnected(last.index)
	}
}

func jitter(ns int64) func(*track) { return func(tr *track) { tr.jitter = ns } }

func loadOn(v venue, name string, start ...func(*track)) clientLoad {
	name = fmt.Sprintf("%s; %d members, %v, %g ms", name, v.members, v.layout, float64(v.delay)/millisecond)
	return clientLoad{name, v, start}
}

func allLoads() (loads []clientLoad) {
	const usual = usualTurnaround
	add := func(v venue, name string, start ...func(*track)) { loads = append(loads, loadOn(v, name, start...)) }

	for _, delay := range []int64{100e3, 700e3, 3e6, 5e6, 20e6} {
		v := venue{4, Equal, delay}
		for _, size := range []int{1, 2, 5, 20, 100} {
			add(v, fmt.Sprintf("window %d", size), window(size, usual, 0))
		}
		add(v, "window 1 on each member", window(1, usual, 0, 1, 2, 3))
		add(v, "window 20 on each member", window(20, usual, 0, 1, 2, 3))
		add(v, "requests", requests(usual))
	}

	for _, v := range []venue{{4, Equal, 3e6}, {7, Equal, 3e6}, {4, Atlantic, 42e6}} {
		for _, turnaround := range []int64{50, 1000, 1400, 2000, 5000} {
			name := fmt.Sprintf("window 20, turnaround %d µs", turnaround)
			add(v, name, window(20, turnaround*microsecond, 0))
		}
		add(v, "window 1 on the last member", window(1, usual, v.members-1))
		add(v, "window 20 on the last member", window(20, usual, v.members-1))
		add(v, "window 20 on each of four", window(20, usual, 0, 1, 2, 3))
		add(v, "three unlike clients on one member", window(5, 50e3, 0), window(5, 400e3, 0), window(1, 1e6, 0))
		add(v, "the like on three members", window(5, 50e3, 0), window(5, 400e3, 1), window(1, 1e6, 2))
		add(v, "window 20, one down", down, window(20, usual, 0))
		add(v, "window 20 on three, one down", down, window(20, usual, 0, 1, 2))
		add(v, "window 20, 1 ms of jitter", jitter(1e6), window(20, usual, 0))
		add(v, "window 20 on four, 1 ms of jitter", jitter(1e6), window(20, usual, 0, 1, 2, 3))
		add(v, "window 20, 10 Hz beside it", window(20, usual, 0), steady(10, false, 0))
		add(v, "window 20, 100 Hz elsewhere", window(20, usual, 0), steady(100, false, 1))
		add(v, "window 1, 3000 Hz elsewhere", window(1, usual, 0), steady(3000, false, 1))
	}

	add(venue{4, Remote, 20e6}, "window 20", window(20, 50e3, 0))
	add(venue{4, Remote, 20e6}, "window 20 on the last member", window(20, usual, 3))

	for _, delay := range []int64{100e3, 700e3, 3e6, 20e6} {
		for _, rate := range []int64{10, 30, 70, 100, 300, 1000, 2000, 10000} {
			v := venue{4, Equal, delay}
			add(v, fmt.Sprintf("even %d Hz", rate), steady(rate, true, 0))
			add(v, fmt.Sprintf("even %d Hz on each", rate), steady(rate, true, 0, 1, 2, 3))
			add(v, fmt.Sprintf("Poisson %d Hz", rate), steady(rate, false, 0))
			add(v, fmt.Sprintf("Poisson %d Hz on each", rate), steady(rate, false, 0, 1, 2, 3))
		}
	}
	return loads
}

// TestLoads prints each load's figures without the waits for refills, and with them.
func TestLoads(t *testing.T) {
	if *loadDelays == 0 {
		t.Skip("needs -loads")
	}

	fmt.Println("| Load | Delays | Rate | Events |")
	fmt.Println("|---|---|---|---|")
	for _, l := range allLoads() {
		t.Run(l.name, func(t *testing.T) {
			plain, got := l.measure(t, *loadDelays, true), l.measure(t, *loadDelays, false)
			fmt.Printf("| %s | %.2f → %.2f | %+.0f %% | %+.0f %% |\n", l.name,
				plain.delays, got.delays, 100*(got.rate/plain.rate-1), 100*(got.events/plain.events-1))
		})
	}
}

var nearFour = venue{4, Equal, 3e6}

// Without the wait for their refills, these clients need six delays.
func TestFullWindowsTakeTwoRounds(t *testing.T) {
	t.Parallel()
	for _, l := range []clientLoad{
		loadOn(nearFour, "one client", window(20, usualTurnaround, 0)),
		loadOn(nearFour, "unlike clients", window(5, 50e3, 0), window(5, 400e3, 1), window(1, 1e6, 2)),
		loadOn(venue{4, Equal, 700e3}, "near members", window(20, usualTurnaround, 0)),
	} {
		if got := l.measure(t, 100, false); got.delays > 4.5 {
			t.Errorf("%s: a message takes %.2f delays", l.name, got.delays)
		}
	}
}

func TestOtherLoadsDoNotPayForRefills(t *testing.T) {
	t.Parallel()
	for _, l := range []clientLoad{
		loadOn(nearFour, "even", steady(300, true, 0, 1, 2, 3)),
		loadOn(nearFour, "Poisson", steady(300, false, 0, 1)),
		loadOn(nearFour, "requests", requests(usualTurnaround)),
		loadOn(nearFour, "a distant client", window(20, 2*millisecond, 0)),
	} {
		plain, got := l.measure(t, 200, true), l.measure(t, 200, false)
		if got.delays > 1.02*plain.delays || got.events > 1.02*plain.events {
			t.Errorf("%s: %+v, but without waits %+v", l.name, got, plain)
		}
	}
}
