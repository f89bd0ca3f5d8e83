package node

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/node/transfer"
	"github.com/foxmq/foxmq/internal/util/codec"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// wireEvent returns the encoding of an event that the node made, born in that round.
func wireEvent(t testing.TB, n *Node, birth uint64) []byte {
	t.Helper()
	e := sealed(t, n, birth)
	if err := e.Sign(n.cfg.Key); err != nil {
		t.Fatal(err)
	}
	return e.Append(nil)
}

// logOf returns an answer with a log up to that round.
func logOf(round uint64, events ...[]byte) []byte {
	b := binary.AppendUvarint(nil, round)
	for _, e := range events {
		b = codec.AppendBlock(b, e)
	}
	return append(b, 0)
}

// again is the same bytes over and over.
type again struct{ bytes, rest []byte }

func (a *again) Read(b []byte) (n int, err error) {
	if len(a.rest) == 0 {
		a.rest = a.bytes
	}
	n = copy(b, a.rest)
	a.rest = a.rest[n:]
	return n, nil
}

// lostNode returns a lost node whose peers answer as the function says, and a function that returns
// the events given to its loop.
func lostNode(
	t *testing.T, answer func(n *Node, peer int) (io.Reader, error),
) (n *Node, peers *peersOf, heard func() []*event.Event) {
	t.Helper()
	n = newTestNode(t, 5, nil)
	peers = &peersOf{log: func(_ context.Context, peer int) (io.ReadCloser, error) {
		r, err := answer(n, peer)
		return io.NopCloser(r), err
	}}
	n.transport = peers
	n.driverStatus.Store(&driver.Status{State: driver.Lost, Pending: 7, Ancient: 5})
	var events []*event.Event
	var mu sync.Mutex // guards events
	var readers sync.WaitGroup
	for _, box := range n.peers[1:] {
		readers.Go(func() {
			for m := range box.mail {
				mu.Lock()
				events = append(events, m.message.Events...)
				mu.Unlock()
			}
		})
	}
	return n, peers, func() []*event.Event {
		for _, box := range n.peers[1:] {
			close(box.mail)
		}
		readers.Wait()
		return events
	}
}

// TestLogsOfLiars: the node stops reading, unharmed, if a peer sends garbage, forged events or old
// events, or breaks off.
func TestLogsOfLiars(t *testing.T) {
	lies := []struct {
		answer func(n *Node) io.Reader
		why    error
	}{
		{func(*Node) io.Reader { return bytes.NewReader(logOf(9, []byte("garbage"))) }, event.ErrMalformed},
		{
			func(n *Node) io.Reader { return bytes.NewReader(logOf(9, append(wireEvent(t, n, 6), 1))) },
			codec.ErrMalformed,
		},
		{func(*Node) io.Reader {
			return bytes.NewReader(binary.AppendUvarint(logOf(9)[:1], transfer.MaxEventSize+1))
		}, codec.ErrMalformed},
		{func(n *Node) io.Reader { return bytes.NewReader(logOf(9, sealed(t, n, 6).Append(nil))) }, errForged},
		{func(n *Node) io.Reader { return bytes.NewReader(logOf(9, wireEvent(t, n, 4))) }, errOld},
		{
			func(n *Node) io.Reader { b := logOf(9, wireEvent(t, n, 6)); return bytes.NewReader(b[:len(b)-9]) },
			io.ErrUnexpectedEOF,
		},
		{func(*Node) io.Reader { return bytes.NewReader(nil) }, io.EOF},
	}
	for i, lie := range lies {
		n, _, heard := lostNode(t, func(n *Node, _ int) (io.Reader, error) { return lie.answer(n), nil })
		if err := n.fetcher.readLog(t.Context(), 1); !errors.Is(err, lie.why) {
			t.Errorf("lie %d: %v", i, err)
		}
		for _, e := range heard() {
			if e.BirthRound < 5 || !e.Verify(n.cfg.Keys[0]) {
				t.Errorf("lie %d: %+v is taken in", i, e)
			}
		}
	}
}

// TestLogThatLeadsNowhere: the node stops reading a log that repeats for ever, but not while rounds
// are being decided.
func TestLogThatLeadsNowhere(t *testing.T) {
	n, _, heard := lostNode(t, nil)
	defer heard()
	in := bufio.NewReader(&again{bytes: codec.AppendBlock(nil, wireEvent(t, n, 6))})
	f := &logReader{node: n, peer: 1, birth: 5, begin: 6, pending: 6, idle: idleLog - 100*idleEach}
	events, _, err := transfer.ReadEvents(in, n.cfg.Domain)
	if err == nil {
		err = f.deliver(t.Context(), events) // a round was decided since the 6th
	}
	if err != nil || f.idle > 0 || f.progress.Done.Load() != 1 {
		t.Fatalf("%v, %+v", err, f)
	}
	f.idle = idleLog - 100*idleEach
	if err := f.read(t.Context(), in); !errors.Is(err, errIdle) {
		t.Error(err)
	}
	n.driverStatus.Store(&driver.Status{State: driver.Behind, Pending: 200, Ancient: 7 + farBehind})
	if err := f.read(t.Context(), in); !errors.Is(err, errPassed) {
		t.Errorf("what it reads is long ancient: %v", err)
	}
}

func TestAShortGapIsLeftToGossip(t *testing.T) {
	for gap, want := range map[uint64]error{farBehind - 1: errNear, farBehind: nil} {
		n, _, heard := lostNode(t, func(*Node, int) (io.Reader, error) { return bytes.NewReader(logOf(7 + gap)), nil })
		n.driverStatus.Store(&driver.Status{State: driver.Behind, Pending: 7, Ancient: 5})
		if err := n.fetcher.readLog(t.Context(), 1); !errors.Is(err, want) {
			t.Errorf("%d rounds: %v", gap, err)
		}
		heard()
	}
}

// TestFollowAsksTheNext: peers are asked until the node takes part.
func TestFollowAsksTheNext(t *testing.T) { synctest.Test(t, followAsksTheNext) }

func followAsksTheNext(t *testing.T) {
	n, peers, heard := lostNode(t, func(n *Node, peer int) (io.Reader, error) {
		switch peer {
		case 1:
			return nil, errNothing
		case 2:
			return bytes.NewReader(logOf(9, []byte("garbage"))), nil
		}
		n.driverStatus.Store(&driver.Status{State: driver.Active, Pending: 8, Ancient: 5})
		return bytes.NewReader(logOf(12, wireEvent(t, n, 6), wireEvent(t, n, 7))), nil
	})
	n.fetcher.readLogs(t.Context())
	if !slices.Equal(peers.asked, []int{1, 2, 3}) {
		t.Errorf("%v were asked", peers.asked)
	}
	if got := n.fetcher.progress.Load().Percent(); got != 20 {
		t.Errorf("%d %% are done", got)
	}
	if events := heard(); len(events) != 2 || events[0].BirthRound != 6 || events[1].BirthRound != 7 {
		t.Errorf("%d events were taken in", len(events))
	}
}

// TestFollowEndsWithTheNode: a stopping node does not wait for room in a mailbox that nobody reads
// any more.
func TestFollowEndsWithTheNode(t *testing.T) {
	n := newTestNode(t, 2, nil)
	ctx, cancel := context.WithCancel(t.Context())
	n.transport = &peersOf{log: func(context.Context, int) (io.ReadCloser, error) {
		return io.NopCloser(
			io.MultiReader(bytes.NewReader([]byte{9}), &again{bytes: codec.AppendBlock(nil, wireEvent(t, n, 6))}),
		), nil
	}}
	n.driverStatus.Store(&driver.Status{State: driver.Lost, Pending: 7, Ancient: 5})
	go func() {
		for len(n.peers[1].mail) < mailboxSize {
			<-n.wakes
		}
		cancel()
	}()
	if err := n.fetcher.readLog(ctx, 1); !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}

// TestFollowAsksAgainAfterALongLog: a peer is asked again for what it wrote while a long log
// was read.
func TestFollowAsksAgainAfterALongLog(t *testing.T) { synctest.Test(t, followGoesOn) }

func followGoesOn(t *testing.T) {
	n, peers, heard := lostNode(t, func(n *Node, peer int) (io.Reader, error) {
		round := min(n.driverStatus.Load().Pending+farBehind, 7+2*farBehind+1)
		n.driverStatus.Store(&driver.Status{State: driver.Behind, Pending: round, Ancient: 5})
		return bytes.NewReader(logOf(round+farBehind, wireEvent(t, n, round))), nil
	})
	defer heard()
	n.fetcher.readLogs(t.Context())
	if !slices.Equal(peers.asked, []int{1, 1, 1}) {
		t.Errorf("%v were asked", peers.asked)
	}
}

// TestFollowAfterAnInstall: after installing a checkpoint, a node reads a log without waiting to
// become lost. It does not stop just because it looks active before any peer's message has arrived.
// One log is enough.
func TestFollowAfterAnInstall(t *testing.T) { synctest.Test(t, followAfterAnInstall) }

func followAfterAnInstall(t *testing.T) {
	n, peers, heard := lostNode(t, func(n *Node, peer int) (io.Reader, error) {
		n.driverStatus.Store(&driver.Status{State: driver.Active, Pending: 8, Ancient: 5})
		log := logOf(12)[:1]
		for range 4 * transfer.MaxEvents {
			log = codec.AppendBlock(log, wireEvent(t, n, 8))
		}
		return bytes.NewReader(append(log, 0)), nil
	})
	n.driverStatus.Store(&driver.Status{State: driver.Active, Pending: 7, Ancient: 5})
	n.fetcher.readLogs(t.Context())
	if len(peers.asked) > 0 {
		t.Error("a log is asked for where none was installed")
	}
	n.fetcher.installed.Store(true)
	n.fetcher.readLogs(t.Context())
	if len(peers.asked) == 0 {
		t.Error("no log is asked for by a node that seems to take part")
	}
	n.driverStatus.Store(&driver.Status{State: driver.Behind, Pending: 9, Ancient: 5})
	n.fetcher.readLogs(t.Context())
	if got := len(heard()); !slices.Equal(peers.asked, []int{1}) || got != 4*transfer.MaxEvents {
		t.Errorf("%v were asked, %d events were taken in", peers.asked, got)
	}
}

// TestFollowLastsUntilAnOwnTransactionIsOrdered: a node that looks active keeps reading as long as
// none of its transactions is ordered.
func TestFollowLastsUntilAnOwnTransactionIsOrdered(t *testing.T) {
	now := int64(1)
	n := newTestNode(t, 4, func(cfg *Config) { cfg.Prove, cfg.Now = true, func() int64 { return now } })
	f := &logReader{node: n, pending: 8, target: 100}
	caughtUp := func(s driver.State) bool {
		n.driverStatus.Store(&driver.Status{State: s, Pending: 8})
		now += 2 * activePatience
		return f.caughtUp()
	}
	for range 2 {
		if caughtUp(driver.Active) {
			t.Error("it stops though nothing of it was ordered")
		}
	}
	f.pending = f.target
	if caughtUp(driver.Active) {
		t.Error("it stops at a target that the cluster has passed long ago")
	}
	if !caughtUp(driver.Waiting) {
		t.Error("it reads on though it may make no events, and cannot prove anything")
	}
	n.proof.submitted.Add(1)
	if n.proof.applied.Add(1); !caughtUp(driver.Active) {
		t.Error("it reads on though it takes part")
	}
}

// TestFollowAfterALiar: a peer that serves an empty log after an installation does not keep this
// node from asking the next.
func TestFollowAfterALiar(t *testing.T) { synctest.Test(t, followAfterALiar) }

func followAfterALiar(t *testing.T) {
	n, peers, heard := lostNode(t, func(n *Node, peer int) (io.Reader, error) {
		if peer == 2 {
			n.driverStatus.Store(&driver.Status{State: driver.Active, Pending: 12, Ancient: 5})
		}
		return bytes.NewReader(logOf(12)), nil
	})
	defer heard()
	n.driverStatus.Store(&driver.Status{State: driver.Observing, Pending: 7, Ancient: 5})
	n.fetcher.installed.Store(true)
	n.fetcher.readLogs(t.Context())
	if !slices.Equal(peers.asked, []int{1, 2}) || n.fetcher.installed.Load() {
		t.Errorf("%v were asked", peers.asked)
	}
}

// TestAnotherPeerIsAskedFirstNextTime: a peer whose log advances this node by only one round each
// time does not keep it from asking the others.
func TestAnotherPeerIsAskedFirstNextTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, peers, heard := lostNode(t, func(n *Node, _ int) (io.Reader, error) {
			round := n.driverStatus.Load().Pending
			n.driverStatus.Store(&driver.Status{State: driver.Behind, Pending: round + 1, Ancient: 5})
			return bytes.NewReader(logOf(1<<20, wireEvent(t, n, round))), nil
		})
		defer heard()
		for range 4 {
			if err := n.fetcher.fetchFromAny(t.Context()); err != nil {
				t.Fatal(err)
			}
			p := *n.driverStatus.Load()
			p.State = driver.Lost
			n.driverStatus.Store(&p)
		}
		if !slices.Equal(peers.asked, []int{1, 2, 3, 4}) {
			t.Errorf("%v were asked", peers.asked)
		}
	})
}

func FuzzPiece(f *testing.F) {
	n := newTestNode(f, 1, nil)
	f.Add(codec.AppendBlock(codec.AppendBlock(nil, wireEvent(f, n, 6)), nil))
	f.Add(codec.AppendBlock(nil, wireEvent(f, n, 7)))
	f.Add(binary.AppendUvarint(nil, transfer.MaxEventSize+1))
	f.Fuzz(func(t *testing.T, b []byte) {
		in := bufio.NewReader(bytes.NewReader(b))
		for more := true; more; {
			events, goesOn, err := transfer.ReadEvents(in, event.Domain{})
			if err != nil {
				return
			}
			if len(events) > transfer.MaxEvents || goesOn && len(events) == 0 {
				t.Fatalf("a piece of %d events", len(events))
			}
			more = goesOn
		}
	})
}

// slowLog is an answer in which each event takes a second, and advances the node by a round.
type slowLog struct {
	ctx     context.Context
	node    *Node
	block   []byte
	events  int           // how many are left
	advance time.Duration // of the consensus time, for each event
}

func (l *slowLog) Read(b []byte) (int, error) {
	if !pace.Sleep(l.ctx, time.Second) {
		return 0, l.ctx.Err()
	}
	if l.events == 0 {
		return copy(b, []byte{0}), nil
	}

	l.events--
	status := *l.node.driverStatus.Load()
	status.Pending++
	l.node.driverStatus.Store(&status)
	l.node.applied.Time.Add(int64(l.advance))
	return copy(b, l.block), nil
}

func TestLogIsReadWhileTheNodeGains(t *testing.T) {
	const patience = fetchLimit * 3 / 2
	for name, c := range map[string]struct {
		events        int // in each answer
		advance, want time.Duration
	}{
		"a long log":                {1e6, 2 * time.Second, patience},
		"a log that is too slow":    {1e6, time.Second, fetchLimit},
		"many short, too slow logs": {farBehind, time.Second / 2, fetchLimit},
	} {
		synctest.Test(t, func(t *testing.T) {
			n, peers, heard := lostNode(t, nil)
			defer heard()

			e := &event.Event{Seq: 1, BirthRound: 6, Payload: codec.AppendBlock(nil, make([]byte, transfer.MinRate))}
			if err := errors.Join(e.Seal(n.domain), e.Sign(n.cfg.Key)); err != nil {
				t.Fatal(err)
			}
			peers.log = func(ctx context.Context, peer int) (io.ReadCloser, error) {
				if peer != 1 {
					return nil, errNothing
				}
				log := &slowLog{ctx, n, codec.AppendBlock(nil, e.Append(nil)), c.events, c.advance}
				return io.NopCloser(io.MultiReader(bytes.NewReader(logOf(9)[:1]), log)), nil
			}

			ctx, cancel := context.WithTimeout(t.Context(), patience)
			defer cancel()
			start := time.Now()
			n.fetcher.readLogs(ctx)
			took, percent := time.Since(start), n.fetcher.progress.Load().Percent()
			if took != c.want || percent == 100 {
				t.Errorf("%s: ended after %v, at %d %%", name, took, percent)
			}
		})
	}
}
