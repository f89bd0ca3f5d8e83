package recovery

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"math"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/foxmq/foxmq/internal/cluster/epoch"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
)

// liar is the faulty one of four members.
const liar = 3

// reply is the liar's answer to a report. Unless a test changes it, it agrees with that report.
type reply struct {
	event.RecoveryReport
	to     int
	epoch  byte
	domain event.Domain
	edit   func(signed []byte) []byte
	old    bool // it refuses as a program without epochs does
	hangs  bool
}

// mockCluster has three correct members with real coordinators.
type mockCluster struct {
	nodes   [liar]*mockNode
	key     *ecdsa.PrivateKey // the liar's
	lie     func(*reply)
	stopped atomic.Bool // the liar has been stopped
	logs    *observer.ObservedLogs
}

type mockNode struct {
	lonely
	c       *Coordinator
	cluster *mockCluster
	memory  driver.Memory
	round   atomic.Uint64
	level   atomic.Uint64
}

func (n *mockNode) Level() uint64 { return n.level.Load() }

func (n *mockNode) DriverStatus() *driver.Status {
	up := driver.PeerStatus{Connected: true}
	peers := []driver.PeerStatus{up, up, up, {Connected: !n.cluster.stopped.Load()}}
	return &driver.Status{Pending: n.round.Load() + 1, Memory: n.memory, Peers: peers}
}

func (n *mockNode) NextEpochStart(context.Context) (round uint64, state [sha256.Size]byte, ok bool) {
	return n.round.Load(), [sha256.Size]byte{1}, true
}

func (n *mockNode) ExchangeReports(ctx context.Context, peer int, report []byte, _ int64) ([]byte, bool, error) {
	time.Sleep(time.Duration(1+peer) * time.Millisecond)
	if peer != liar {
		answer, err := n.cluster.nodes[peer].c.Answer(ctx, n.c.cfg.Self, report)
		return answer, false, err
	}

	r := reply{to: n.c.cfg.Self, edit: func(b []byte) []byte { return b }}
	r.RecoveryReport, _, _ = event.DecodeRecoveryReport(report[1:])
	r.Creator = liar
	r.Random = [16]byte{}
	n.cluster.lie(&r)

	switch {
	case n.cluster.stopped.Load():
		return nil, false, errors.New("not connected")
	case r.old:
		return nil, true, errors.New("malformed")
	case r.hangs:
		<-ctx.Done()
		return nil, false, ctx.Err()
	}
	err := r.Sign(n.cluster.key, r.domain)
	return append([]byte{r.epoch}, r.edit(r.Append(nil))...), false, err
}

func (n *mockNode) forbidden() bool { return n.c.Forbids(n.DriverStatus()) }
func (n *mockNode) reason() string  { return n.c.Reason(n.DriverStatus()) }

// links returns the links by which the node has left its epoch.
func (n *mockNode) links() []epoch.Link {
	n.c.mu.Lock()
	defer n.c.mu.Unlock()
	return n.notes.Links
}

// newMockCluster returns members at one round, of which the first few have forgotten events.
func newMockCluster(t *testing.T, forgotten int, lie func(*reply)) *mockCluster {
	keys, public := newKeys(t)
	core, logs := observer.New(zap.WarnLevel)
	m := &mockCluster{key: keys[liar], lie: lie, logs: logs}
	for i := range m.nodes {
		n := &mockNode{cluster: m, memory: driver.Whole}
		if i < forgotten {
			n.memory = driver.Forgotten
		}
		n.round.Store(7)
		n.level.Store(level.Highest)
		n.c = New(Config{
			Node: n, Self: i, Founders: public, List: membership.Founding(public), Key: keys[i],
			Now: func() int64 { return time.Now().UnixNano() }, Logger: zap.New(core),
		})
		m.nodes[i] = n
	}
	return m
}

func newKeys(t *testing.T) (keys []*ecdsa.PrivateKey, public []*ecdsa.PublicKey) {
	for range 4 {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		keys = append(keys, key)
		public = append(public, &key.PublicKey)
	}
	return keys, public
}

// run starts the members, and lets them exchange reports for a while.
func (m *mockCluster) run(t *testing.T) {
	var all sync.WaitGroup
	t.Cleanup(all.Wait)
	for i, n := range m.nodes {
		for peer := range liar + 1 {
			if peer != i {
				n.c.Connected(peer)
			}
		}
		all.Go(func() { _ = n.c.Run(t.Context()) }) // never fails
	}
	time.Sleep(7 * time.Second)
}

func (m *mockCluster) stopLiar() {
	m.stopped.Store(true)
	for _, n := range m.nodes {
		n.c.Disconnected(liar)
	}
}

// onceSealed lies only to a member that has sealed.
func onceSealed(lie func(*reply)) func(*reply) {
	return func(r *reply) {
		if r.Sealed() {
			lie(r)
		}
	}
}

// What correct members say while a lie holds them up.
const (
	namesLiar  = "waiting for member 3"
	cannotTell = "stop one member at a time"
)

var lies = map[string]struct {
	lie  func(*reply)
	says string // empty: it holds up nobody
}{
	"none":          {func(*reply) {}, ""},
	"not forgotten": {func(r *reply) { r.Forgotten = false }, ""},
	"unsettled":     {func(r *reply) { r.Unsettled = true }, ""},
	"anew":          {func(r *reply) { r.Anew = true }, ""},

	"does not wait":          {func(r *reply) { r.Waits = false }, namesLiar},
	"no round":               {func(r *reply) { r.Round = 0 }, namesLiar},
	"last round":             {func(r *reply) { r.Round = math.MaxUint64 }, namesLiar},
	"another state":          {func(r *reply) { r.State[1]++ }, namesLiar},
	"gives up others":        {func(r *reply) { r.Without = []int{0, 200} }, namesLiar},
	"no seal":                {func(r *reply) { r.Next = event.Domain{} }, namesLiar},
	"another seal":           {func(r *reply) { r.Next[0]++ }, namesLiar},
	"seals another round":    {onceSealed(func(r *reply) { r.Round-- }), namesLiar},
	"seals another state":    {onceSealed(func(r *reply) { r.State[1]++ }), namesLiar},
	"seals without others":   {onceSealed(func(r *reply) { r.Without = []int{0} }), namesLiar},
	"a random for each":      {func(r *reply) { r.Random[0] = byte(r.to) }, cannotTell},
	"a new random each time": {func(r *reply) { rand.Read(r.Random[:]) }, cannotTell},

	"another creator": {func(r *reply) { r.Creator = 1 }, namesLiar},
	"no member":       {func(r *reply) { r.Creator = 200 }, namesLiar},
	"another domain":  {func(r *reply) { r.domain[0]++ }, namesLiar},
	"too short":       {func(r *reply) { r.edit = func(b []byte) []byte { return b[:50] } }, namesLiar},
	"too long":        {func(r *reply) { r.edit = func(b []byte) []byte { return append(b, 0) } }, namesLiar},
	"old program":     {func(r *reply) { r.old = true }, namesLiar},
	"hangs":           {func(r *reply) { r.hangs = true }, namesLiar},
	"no link": {func(r *reply) {
		r.epoch = 1
		r.edit = func([]byte) []byte { return nil }
	}, namesLiar},
	"a link of one seal": {func(r *reply) {
		r.epoch = 1
		r.Without = []int{0, 1, 2}
		r.edit = func(b []byte) []byte { return append([]byte{1}, b...) }
	}, namesLiar},
}

// A liar can hold up a recovery. The others then make no events, and tell the operator what to do.
func TestWrongAnswersInARecovery(t *testing.T) {
	for name, test := range lies {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newMockCluster(t, 3, test.lie)
				m.run(t)
				if test.says != "" {
					m.expectHeldUp(t, test.says)
					m.giveUpLiar(t)
				}

				for i, n := range m.nodes {
					links := n.links()
					if len(links) != 1 || links[0].Round() != 7 || links[0].Next() != m.nodes[0].links()[0].Next() {
						t.Fatalf("member %d has the links %v, and says %q", i, links, n.reason())
					}
				}
			})
		})
	}
}

func (m *mockCluster) expectHeldUp(t *testing.T, says string) {
	for i, n := range m.nodes {
		if !n.forbidden() || len(n.links()) > 0 || !strings.Contains(n.reason(), says) {
			t.Fatalf("member %d: forbidden: %v, %d links, says %q", i, n.forbidden(), len(n.links()), n.reason())
		}
	}
	if m.logs.FilterMessageSnippet("disk").Len() > 0 {
		t.Error("the members blame their disks")
	}
}

func (m *mockCluster) giveUpLiar(t *testing.T) {
	m.stopLiar()
	for _, n := range m.nodes {
		if _, err := n.c.Found(); err != nil {
			t.Fatal(err)
		}
	}
	time.Sleep(5 * time.Second)
}

// The other two then name a correct member, so the operator must follow the one that cannot tell.
func TestALieToOneMemberMakesThatOneDoubt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMockCluster(t, 3, func(r *reply) { r.Random[0] = byte(min(r.to, 1)) })
		m.run(t)
		for i, want := range []string{cannotTell, "member 0 to sign", "member 0 to sign"} {
			if got := m.nodes[i].reason(); !strings.Contains(got, want) {
				t.Errorf("member %d says %q", i, got)
			}
		}
	})
}

func TestWrongAnswersStopNoIntactMember(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMockCluster(t, 0, func(r *reply) {
			r.RecoveryReport = event.RecoveryReport{
				Creator: liar, Forgotten: true, Waits: true, Anew: true, Round: math.MaxUint64, Next: event.Domain{1},
			}
		})
		m.run(t)
		for i, n := range m.nodes {
			if n.forbidden() || n.c.NeedsCheckpoint() {
				t.Errorf("member %d says %q", i, n.reason())
			}
		}
	})
}

// A node without data is at the first level until it has caught up.
func TestNobodyPassesForAnOldProgramAtALaterLevel(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMockCluster(t, 3, func(r *reply) { r.old = true })
		n := m.nodes[0]
		n.level.Store(level.First)
		m.run(t)
		if n.forbidden() {
			t.Fatal("the member does not continue with an old program at the first level")
		}

		n.level.Store(level.Highest)
		if !n.forbidden() {
			t.Error("the member may make events, although three have forgotten theirs")
		}
		time.Sleep(time.Second)
		m.expectHeldUp(t, namesLiar)
	})
}

func TestAnUnsettledMemberIsNamed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMockCluster(t, 1, func(r *reply) { r.Forgotten, r.Unsettled = false, true })
		m.run(t)
		n := m.nodes[0]
		if !n.forbidden() || !strings.Contains(n.reason(), namesLiar) {
			t.Errorf("forbidden: %v, says %q", n.forbidden(), n.reason())
		}

		m.stopLiar()
		time.Sleep(time.Second)
		if n.forbidden() || n.reason() != "" {
			t.Errorf("without the liar, forbidden: %v, says %q", n.forbidden(), n.reason())
		}
	})
}

// A second correct member without data answers in the same way.
func TestAPeerWithoutRoundsKeepsNobodyFromACheckpoint(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMockCluster(t, 3, func(r *reply) { r.Round = 0 })
		m.nodes[0].round.Store(0)
		m.run(t)
		if !m.nodes[0].c.NeedsCheckpoint() {
			t.Error("the member without data fetches nothing")
		}
	})
}

func TestAnInventedRoundLeavesNobodyLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := newMockCluster(t, 0, func(*reply) {})
		n := m.nodes[0]
		n.round.Store(0)
		for _, now := range []int64{1, 2 * eventPatience} {
			n.c.checkNeedsCheckpoint(&event.RecoveryReport{Creator: liar, Round: 9}, now)
		}

		n.round.Store(1)
		if n.c.NeedsCheckpoint() {
			t.Error("the member decides rounds, and still wants a checkpoint")
		}
	})
}
