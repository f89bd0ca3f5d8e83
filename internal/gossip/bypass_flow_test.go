package gossip

import (
	"context"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/pace"
)

func TestBypassIsNotPacedOnAFreeLink(t *testing.T) {
	for _, delay := range []time.Duration{250 * time.Microsecond, 5 * time.Millisecond, 100 * time.Millisecond} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(delay)
			w.reroute(0, 0) // keeps the order of packets
			a, b := newBypassPair(t, w).ends(t)

			small := pass(t, a, b, 2000)
			first := pass(t, a, b, 1<<20)
			time.Sleep(time.Second)
			later := pass(t, a, b, 10_000)

			t.Logf("%v apart: 2 kB take %v, the first MiB %v, and then 10 kB %v", delay, small, first, later)
			if max(small, later) > delay*3/2 || first > 30*delay+20*time.Millisecond || a.Paced() {
				t.Errorf("too slow; paced: %t", a.Paced())
			}
		})
	}
}

// Jitter passes for a queue, but must not throttle a load for long if the link has room.
func TestBypassKeepsUpOnARouteThatChanges(t *testing.T) {
	const every, steadyFor = 50 * time.Millisecond, 15 * time.Second
	for _, c := range []struct{ delay, jitter, mayLagFor time.Duration }{
		{0, 40 * time.Millisecond, 0},
		{0, 100 * time.Millisecond, 2 * time.Minute},
		{0, 200 * time.Millisecond, 2 * time.Minute},
		{100 * time.Millisecond, 0, 15 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(linkDelay)
			a, b := newBypassPair(t, w).ends(t)
			time.AfterFunc(time.Second, func() { w.reroute(c.delay, c.jitter) })
			go io.Copy(io.Discard, (*confirmingReader)(b.Bypass))

			// As a node does, the sender drops what has waited for a second.
			var lastDrop time.Duration
			began := time.Now()
			for due := every; due < lastDrop+steadyFor && lastDrop <= c.mayLagFor; due += every {
				time.Sleep(due - time.Since(began))
				if time.Since(began) > due+time.Second || a.Send(make([]byte, 1000)) != nil {
					lastDrop = due
				}
			}

			t.Logf("%v more, and jitter of %v: frames are dropped for %v", c.delay, c.jitter, lastDrop)
			if lastDrop > c.mayLagFor {
				t.Error("too slow")
			}
		})
	}
}

// flood fills bypasses, and counts what arrives.
type flood struct {
	begun    chan struct{}
	received atomic.Int64
	paced    atomic.Bool
}

// sendTo returns a ServeBypass that floods the peers that match, and reads from the others.
func (f *flood) sendTo(matches func(BypassPeer) bool) func(context.Context, *Bypass) error {
	return func(ctx context.Context, b *Bypass) error {
		for !matches(b.Peer()) {
			frame, err := b.Receive()
			if err != nil {
				return err
			}
			f.received.Add(int64(len(frame)))
		}

		pace.Await(ctx, f.begun)
		for {
			if err := b.Send(make([]byte, b.BatchSize())); err != nil {
				return err
			}
			f.paced.CompareAndSwap(false, b.Paced())
		}
	}
}

// messageTimes sends messages for a while, and returns the mean and the longest time to arrive.
func messageTimes(t *testing.T, from, to *node, span time.Duration) (mean, longest time.Duration) {
	var sum, count time.Duration
	for began := time.Now(); time.Since(began) < span; time.Sleep(200 * time.Millisecond) {
		sent := time.Now()
		from.Send(to.cfg.Self, &event.Message{})
		to.awaitMessage(t, from.cfg.Self)

		longest = max(longest, time.Since(sent))
		sum += time.Since(sent)
		count++
	}
	return sum / count, longest
}

// Member 0 has a thin link, which the floods to or from all other nodes share.
func TestFloodKeepsTheQueueShort(t *testing.T) {
	if testing.Short() {
		t.Skip("left to make test-system")
	}

	const seconds = 30
	for _, c := range []struct {
		rate, followers int
		inbound         bool
	}{
		{32_000, 0, false},
		{32_000, 0, true},
		{32_000, 5, false},
		{32_000, 5, true},
		{125_000, 20, false},
		{125_000, 20, true},
	} {
		t.Run(fmt.Sprintf("%+v", c), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				all := &flood{begun: make(chan struct{})}
				others := all.sendTo(func(p BypassPeer) bool { return c.inbound && p.Number == 0 })
				f := newFleet(t, 2, Config{ServeBypass: others})
				f.serveBypass = others

				f.nodes[0].stop()
				thin := Config{ServeBypass: all.sendTo(func(BypassPeer) bool { return !c.inbound })}
				if !c.inbound {
					thin.Conn = &thinUplink{PacketConn: f.socket(t, f.members[0].addr), rate: c.rate}
				}
				f.startMember(0, thin)
				for i := range c.followers {
					f.follow(f.admit(70 + i))
					time.Sleep(300 * time.Millisecond)
				}
				time.Sleep(5 * time.Second)

				from, to := f.nodes[0], f.nodes[1]
				if c.inbound {
					f.setBandwidth(c.rate)
					from, to = to, from
				}
				close(all.begun)
				mean, longest := messageTimes(t, from, to, seconds*time.Second)

				share := int(all.received.Load()) * 100 / (seconds * c.rate)
				t.Logf("frames fill %d %% of the link; messages take %v, at most %v", share, mean, longest)
				if share < 50 || mean > 200*time.Millisecond || longest > 800*time.Millisecond || !all.paced.Load() {
					t.Errorf("too slow; paced: %t", all.paced.Load())
				}
			})
		})
	}
}

// A node must be able to fetch a checkpoint, whether the flood comes from the same member or another.
func TestFloodLeavesRoomForALongAnswer(t *testing.T) {
	const rate, seconds = 500_000, 10
	for flooder := range 2 {
		synctest.Test(t, func(t *testing.T) {
			w, members := newWorld(linkDelay), simulatedMembers(t, 3)
			w.bandwidth = rate
			all := &flood{begun: make(chan struct{})}
			close(all.begun)
			var last *node
			for i := range members {
				serve := all.sendTo(func(p BypassPeer) bool { return i == flooder && p.Number == 2 })
				cfg := setup{Config: Config{ServeBypass: serve}, Server: serverFunc(endless)}
				last = w.startWith(t, members, i, cfg)
			}
			time.Sleep(5 * time.Second)

			ctx, cancel := context.WithTimeout(t.Context(), seconds*time.Second)
			defer cancel()
			answer, err := last.Request(ctx, 0, []byte{1})
			if err != nil {
				t.Fatal(err)
			}
			got, _ := io.Copy(io.Discard, answer)

			share := got * 100 / (seconds * rate)
			t.Logf("the answer gets %d %% of the link", share)
			if share < 30 {
				t.Error("too little")
			}
		})
	}
}

// fadingUplink is a socket whose link can turn thin.
type fadingUplink struct {
	thinUplink
	faded atomic.Bool
}

func (u *fadingUplink) WriteTo(b []byte, to net.Addr) (int, error) {
	if u.faded.Load() {
		return u.thinUplink.WriteTo(b, to)
	}
	return u.PacketConn.WriteTo(b, to)
}

func TestFloodIsDiscardedWhenItsLinkTurnsThin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := &flood{begun: make(chan struct{})}
		serve := all.sendTo(func(p BypassPeer) bool { return p.Number == 1 })
		f := newFleet(t, 2, Config{ServeBypass: serve})
		f.reroute(0, 0) // keeps the order of packets
		f.nodes[0].stop()
		link := &fadingUplink{thinUplink: thinUplink{PacketConn: f.socket(t, f.members[0].addr), rate: 32_000}}
		f.startMember(0, Config{ServeBypass: serve, Conn: link})
		time.Sleep(5 * time.Second)

		close(all.begun)
		for all.received.Load() < 5e6 {
			time.Sleep(linkDelay)
		}
		link.faded.Store(true)
		_, longest := messageTimes(t, f.nodes[0], f.nodes[1], 10*time.Second)
		before := all.received.Load()
		mean, _ := messageTimes(t, f.nodes[0], f.nodes[1], 10*time.Second)

		flowed := all.received.Load() - before
		t.Logf("a message takes up to %v, and later %v beside %d bytes of frames", longest, mean, flowed)
		if longest > 6*time.Second || mean > 200*time.Millisecond || flowed < 150_000 {
			t.Error("too slow")
		}
	})
}

// busySocket delays all that it sends, also to itself, as a busy processor does.
type busySocket struct {
	net.PacketConn
	delay atomic.Int64

	mu   sync.Mutex
	last time.Time // when the last packet leaves
}

func (s *busySocket) WriteTo(b []byte, to net.Addr) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delay := max(time.Duration(s.delay.Load()), time.Until(s.last)+1)
	s.last = time.Now().Add(delay)

	packet := append([]byte(nil), b...)
	time.AfterFunc(delay, func() { s.PacketConn.WriteTo(packet, to) })
	return len(b), nil
}

func TestBusyProcessorDoesNotPaceABypass(t *testing.T) {
	for busy := range 2 {
		synctest.Test(t, func(t *testing.T) {
			all := newBypasses()
			f := newFleet(t, 2, Config{ServeBypass: all.serve})
			f.nodes[busy].stop()
			socket := &busySocket{PacketConn: f.socket(t, f.members[busy].addr)}
			f.startMember(busy, Config{ServeBypass: all.serve, Conn: socket})
			ends := map[int]heldBypass{}
			for _, b := range all.open(t, 2) {
				ends[1-b.Peer().Number] = b
			}

			// The delay keeps growing, so that it does not pass for a route.
			for delay := 10 * time.Millisecond; delay < 200*time.Millisecond; delay += 3 * time.Millisecond {
				socket.delay.Store(int64(delay))
				pass(t, ends[0], ends[1], 5_000)
				time.Sleep(50 * time.Millisecond)
			}
			if ends[0].Paced() {
				t.Errorf("member 0 paces while member %d is busy", busy)
			}
		})
	}
}
