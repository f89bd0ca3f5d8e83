package gossip

import (
	"bytes"
	"context"
	"io"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// heldBypass is a bypass that a test uses.
type heldBypass struct {
	*Bypass
	ended func() error
	end   func()
}

// bypasses passes a node's bypasses to the test.
type bypasses chan heldBypass

func newBypasses() bypasses { return make(bypasses, 16) }

func (all bypasses) serve(ctx context.Context, b *Bypass) error {
	ctx, end := context.WithCancel(ctx)
	defer end()
	all <- heldBypass{b, ctx.Err, end}
	<-ctx.Done()
	return nil
}

// open returns the new bypasses that are open after a while, which must be so many.
func (all bypasses) open(t *testing.T, want int) (open []heldBypass) {
	t.Helper()
	time.Sleep(time.Second + 2*bypassPause)
	for len(all) > 0 {
		if b := <-all; b.ended() == nil {
			open = append(open, b)
		}
	}
	if len(open) != want {
		t.Fatalf("%d new bypasses are open, want %d", len(open), want)
	}
	return open
}

// bypassPair is two members that have bypasses.
type bypassPair struct {
	nodes [2]*node
	all   [2]bypasses
}

func newBypassPair(t *testing.T, w *world) (p bypassPair) {
	members := simulatedMembers(t, 2)
	for i := range p.nodes {
		p.all[i] = newBypasses()
		p.nodes[i] = w.startWith(t, members, i, setup{Config: Config{ServeBypass: p.all[i].serve}})
	}
	return p
}

// ends returns both ends of the pair's new bypass.
func (p bypassPair) ends(t *testing.T) (a, b heldBypass) {
	t.Helper()
	return p.all[0].open(t, 1)[0], p.all[1].open(t, 1)[0]
}

// pass sends frames of these sizes with one call, and returns how long they take to arrive.
func pass(t *testing.T, from, to heldBypass, sizes ...int) time.Duration {
	t.Helper()
	random := rand.NewChaCha8([32]byte{})
	frames := make([][]byte, len(sizes))
	for i, size := range sizes {
		frames[i] = make([]byte, size)
		random.Read(frames[i])
	}

	began := time.Now()
	defer time.AfterFunc(patience, to.end).Stop()
	sent := make(chan error, 1)
	go func() { sent <- from.Send(frames...) }()
	for i, want := range frames {
		if got, err := to.Receive(); !bytes.Equal(got, want) {
			t.Fatalf("frame %d of %d bytes arrives as %d others: %v", i, len(want), len(got), err)
		}
	}
	if err := <-sent; err != nil {
		t.Fatal(err)
	}
	return time.Since(began)
}

func TestBypassCarriesFramesBetweenMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newBypassPair(t, newWorld(time.Millisecond))
		a, b := p.ends(t)
		if got := a.Peer(); got.Number != 1 || got.Follower || !got.Key.Equal(&p.nodes[1].cfg.Key.PublicKey) {
			t.Errorf("the peer is %+v", got)
		}

		pass(t, a, b, 1, batchSize-2*frameHeader-1, 1, MaxBypassFrame, 300, batchSize)
		pass(t, b, a, 300)
		if a.Send(nil) == nil || b.Send(make([]byte, MaxBypassFrame+1)) == nil {
			t.Error("a frame with a wrong size is accepted")
		}

		p.nodes[1].stop()
		time.Sleep(time.Second)
		if _, err := a.Receive(); err == nil || a.ended() == nil {
			t.Error("the bypass outlasts its connection")
		}
	})
}

func TestBypassLinksAFollowerToEveryMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		atMembers, atFollower := newBypasses(), newBypasses()
		f := newFleet(t, 2, Config{ServeBypass: atMembers.serve})
		atMembers.open(t, 2)
		f.serveBypass = atFollower.serve
		key := f.admit(70)
		follower := f.follow(key)

		atFollower.open(t, 2)
		for _, b := range atMembers.open(t, 2) {
			if got := b.Peer(); got.Number != 70 || !got.Follower || !got.Key.Equal(&key.PublicKey) {
				t.Errorf("the peer is %+v", got)
			}
		}

		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		for i := range followerStreams {
			if _, err := follower.Request(ctx, 0, []byte("hang")); err != nil {
				t.Fatalf("request %d: %v", i, err)
			}
		}
	})
}

// Without ServeBypass, a transport is configured as those of releases up to 0.4.0.
func TestBypassIsOpenedOnlyIfBothAnnounceIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		all := newBypasses()
		f := newFleet(t, 2, Config{})
		f.nodes[0].stop()
		f.startMember(0, Config{ServeBypass: all.serve})
		follower := f.follow(f.admit(70))

		time.Sleep(10 * time.Second)
		all.open(t, 0)
		follower.expect(t, 2, nil)
		exchange(t, f.nodes[0], f.nodes[1], &event.Message{})
	})
}

func TestBypassBeginsAgainOnTheSameConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newBypassPair(t, newWorld(time.Millisecond))
		a, b := p.ends(t)
		connects := p.nodes[0].Peers()[0].Connects

		for _, end := range []func(){
			func() { a.end() },
			func() { b.end() },
			func() { writeReceipt(a.receiptsOut, &receipt{Read: 1 << 40}) },
			func() { a.receiptsOut.Close() },
		} {
			a.Send([]byte("never read"))
			end()
			a, b = p.ends(t)
			pass(t, a, b, 10_000)
			time.Sleep(time.Second)
		}
		if p.nodes[0].Peers()[0].Connects != connects {
			t.Error("the connection has ended too")
		}
	})
}

func TestBypassIsOnlyForPresentMembers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newBypassPair(t, newWorld(time.Millisecond))
		a, b := p.ends(t)
		roster := p.nodes[0].view.Load().roster

		roster.Members = 1
		p.nodes[0].SetRoster(roster)
		p.all[0].open(t, 0)
		p.all[1].open(t, 0)
		if a.ended() == nil || b.ended() == nil {
			t.Error("a former member keeps its bypass")
		}

		roster.Members = 2
		p.nodes[0].SetRoster(roster)
		a, b = p.ends(t)
		pass(t, b, a, 10_000)
	})
}

func TestBypassFollowsTheSwitch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newBypassPair(t, newWorld(time.Millisecond))
		_, b := p.ends(t)

		p.nodes[0].AllowBypasses(false)
		p.all[1].open(t, 0)
		if b.ended() == nil {
			t.Error("the bypass stays open")
		}

		p.nodes[0].AllowBypasses(true)
		time.Sleep(5 * time.Millisecond)
		if len(p.all[0]) != 1 || len(p.all[1]) != 1 {
			t.Fatal("the bypass does not open at once")
		}
		pass(t, <-p.all[0], <-p.all[1], 10_000)
	})
}

// A follower's connection has room for two unread streams, and another one is unread already.
func TestUnreadBypassLeavesRoomInTheConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		atMember, atFollower := newBypasses(), newBypasses()
		f := newFleet(t, 1, Config{ServeBypass: atMember.serve, FollowerBytes: 1})
		f.serveBypass = atFollower.serve
		follower := f.follow(f.admit(70))
		from, to := atFollower.open(t, 1)[0], atMember.open(t, 1)[0]
		pass(t, from, to, 500_000)

		go from.Send(make([]byte, MaxBypassFrame))
		unread, err := follower.view.Load().Open(t.Context(), 0, []byte("hang"))
		if err != nil {
			t.Fatal(err)
		}
		go io.Copy(unread, bytes.NewReader(make([]byte, leastGuestWindow)))
		time.Sleep(10 * time.Second)

		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		for range 4 {
			if got := textOf(follower.Request(ctx, 0, make([]byte, MaxRequest))); got != "70" {
				t.Fatal(got)
			}
		}
		if frame, err := to.Receive(); len(frame) != MaxBypassFrame {
			t.Errorf("the waiting frame is lost: %v", err)
		}
	})
}
