package lives

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/foxmq/foxmq"
	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/cluster/booklist"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/util/pace"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// readyWithin is how long after the end of a storm's last fault all nodes must be ready. Clients
// then get kit.Patience to be served.
const readyWithin = time.Minute

// plan is what a life is drawn from.
type plan struct {
	seed      uint64
	only      string // the only kind of storm to draw; "": any
	followers int    // how many join once the machine level allows it
	ruled     bool   // the members have a trust.toml, which changes
	unordered bool   // some topics bypass the stream
}

// life is one cluster, with its machines, clients and operator.
type life struct {
	plan
	t      *testing.T
	dir    string
	began  time.Time
	ctx    context.Context // ends at the first failure
	cancel context.CancelFunc

	options   foxmq.Options // what all nodes have in common
	size      int           // the number of founding members; 0: it is drawn
	firstSkew time.Duration // how far the clocks of new machines are ahead
	freeDisk  int64         // see disk.free
	books     *books        // nil: it is an ordinary life
	network   *network
	outside   *sockets // of the clients, the operator and the webhook
	operator  *http.Client
	resting   chan struct{} // a lock, held while atRest runs

	upgraded atomic.Bool // the new program has been installed on some host
	forgot   sync.Map    // has the numbers of the members that have lost events which they signed; see mayFork
	epochs   sync.Map    // by epoch: the round and index with which the first node began it
	members  atomic.Pointer[[]*host]

	followerHosts atomic.Pointer[[]*host]
	rewound       atomic.Bool             // all members may have lost events that followers have, within one epoch
	rewinding     atomic.Bool             // those followers may not have started afresh yet
	invitation    atomic.Pointer[string]  // the token for followers
	logins        atomic.Pointer[[]login] // nil: the cluster has no users yet

	// Only the directing goroutine changes these fields, and only while no fault runs.
	rng       *rand.Rand
	hosts     []*host // all that there ever were
	founding  *addressbook.Book
	list      *membership.List
	level     uint64 // the cluster's machine level after the last storm
	clients   *clients
	retired   []*clients // earlier sets of clients
	storms    []string
	steward   *steward // nil: there is no trust.toml yet
	tapped    bool     // followers begin with taps
	taps      []*tap
	setBack   bool   // the operator has set the time
	lostTimes bool   // the cluster has gone back without knowing which time it had reached
	token     uint64 // the highest token that the agents of earlier sets have got

	mu      sync.Mutex
	log     *os.File                 // guarded by mu
	awaited map[string]chan struct{} // see logged; guarded by mu
	skews   []time.Duration          // all that any clock has had; guarded by mu
	counts  map[string]int           // for the tally; guarded by mu
	hook    *webhook

	scarcities []*scarcity // those that last now, the latest last; guarded by mu
}

func newLife(t *testing.T, dir string, p plan) *life {
	l := &life{
		plan: p, t: t, dir: dir, began: time.Now(), rng: rand.New(rand.NewPCG(p.seed, 0)),
		resting: make(chan struct{}, 1), awaited: map[string]chan struct{}{}, counts: map[string]int{},
	}
	l.ctx, l.cancel = context.WithCancel(context.Background())
	l.followerHosts.Store(new([]*host))
	var err error
	if l.log, err = os.Create(filepath.Join(dir, "life.log")); err != nil {
		t.Fatal(err)
	}
	l.network = newNetwork(l.newRand(),
		time.Millisecond*pick[time.Duration](l.rng, 1, 20, 50, 50, 80, 80, 80, 100, 100, 120))
	l.outside = &sockets{network: l.network, ip: netip.MustParseAddr("10.0.1.1")}
	l.operator = &http.Client{Transport: &http.Transport{DialContext: l.outside.DialContext}}
	l.options = foxmq.Options{
		AllowAnonymousLogin: true,
		AdminToken:          adminToken,
		KeepStream:          "30d",
		LevelDelay:          2 * time.Second,
		Durability:          pick(l.rng, "flush", "flush", "sync"),
		NodeTimeout:         pick(l.rng, 2*time.Second, 4*time.Second, 10*time.Second),
		ConnectTimeout:      3 * time.Second,
		QuorumTimeout:       pick(l.rng, 0, 0, 5*time.Second),
	}

	// A bridge sends only while ordering takes less than half the node timeout. With a member out, it
	// takes about nine delays.
	l.options.NodeTimeout = max(l.options.NodeTimeout, 25*l.network.delay)
	return l
}

// In one of lingerEvery lives, the nodes let messages linger.
const lingerEvery = 7

// In one of localEvery lives, a node without a quorum delivers to its own clients at once.
const localEvery = 2

// live founds the cluster, lets its storms happen, and judges what the clients have seen.
func (l *life) live() {
	if l.only == booksStorm {
		l.keepBooks()
		return
	}

	storms := l.drawStorms()
	if slices.ContainsFunc(storms, func(k *stormKind) bool { return k.name == "scarce" }) {
		// That storm expects clients to stay connected, and ordering can take seconds in it.
		l.options.NodeTimeout, l.options.ConnectTimeout, l.options.QuorumTimeout = 10*time.Second, 10*time.Second, 0
	}
	if l.seed%lingerEvery == 0 {
		l.options.Linger = 500 * time.Millisecond
	}
	if l.seed%localEvery == 1 {
		l.options.StallDispatch = "local"
	}
	l.found(storms[0])
	l.tapped = storms[0].needs == tappedFollowers
	l.addFollowers()
	for _, s := range storms {
		if l.clients == nil && s.name != "scarce" { // that storm starts them if it has room for them
			l.clients = l.startClients()
		}
		l.weather(s)

		// An upgrade makes these possible.
		l.ruleOldSessions()
		l.addFollowers()
		if l.clients != nil {
			l.clients.startAgents()
		}
	}
	if l.clients == nil {
		l.clients = l.startClients()
	}

	var proving sync.WaitGroup // beside the clients, since a receipt takes many rounds
	defer proving.Wait()
	for _, h := range l.following() {
		proving.Go(func() { l.checkReceipt(h) })
	}
	if l.ruled && storms[0].name == "upgrade" {
		l.steward.enact() // the first rules may have come only after the storm
	}
	l.finishClients()
	proving.Wait()

	if l.ruled {
		l.steward.checkChanged()
	}
	l.awaitOneStream()
	l.t.Logf("%d members, %v virtual: %s",
		len(l.founding.Members), time.Since(l.began).Round(time.Second), strings.Join(l.storms, ", "))
}

// found starts a new cluster that suits its first storm. A test may have set its size and level.
func (l *life) found(first *stormKind) {
	size := cmp.Or(l.size, max(first.members, cmp.Or(*founders, drawSize(l.rng))))
	supports := cmp.Or(l.level, level.Highest)
	if first.name == "upgrade" {
		supports = pick[uint64](l.rng, level.First, level.Queues, level.Shares, level.Bounds)
	}
	l.founding = &addressbook.Book{}
	for range size {
		h := l.newHost(supports)
		h.number = len(l.founding.Members)
		l.founding.Members = append(l.founding.Members, addressbook.Member{
			Key: &h.key.PublicKey, Addr: h.addr(gossipPort),
		})
	}
	l.logf("seed %d: %d members at level %d, %v apart, durability %s, node timeout %v, quorum timeout %v",
		l.seed, size, supports,
		l.network.delay, l.options.Durability, l.options.NodeTimeout, l.options.QuorumTimeout)
	l.list = booklist.Of(l.founding)
	l.members.Store(new(l.hosts))
	if l.ruled && supports >= level.Bounds { // else see ruleOldSessions
		l.options.RequireTrust = supports >= level.Trust && l.seed%requireEvery == 0
		l.appointSteward()
	}
	for _, h := range l.hosts {
		h.install(l.founding)
		h.start()
		l.sleep(between(l.rng, 0, 100*time.Millisecond))
	}
	l.awaitLevel(supports)
	l.awaitReady()
	l.steward.awaitEdition(1)
}

// drawSize draws a number of members. Large clusters are rare, since their cost grows with the cube
// of their size.
func drawSize(rng *rand.Rand) int {
	return pick(rng, append(slices.Repeat([]int{4}, 20), 1, 1, 2, 2, 3, 3, 3, 5, 5, 7)...)
}

// present returns the hosts of the present members.
func (l *life) present() []*host { return *l.members.Load() }

// mayFork reports whether a member has lost events that it signed, and no recovery has kept it from
// signing others instead.
func (l *life) mayFork(member int) bool {
	_, forgot := l.forgot.Load(member)
	return forgot
}

// tolerated returns how many of so many members may be faulty.
func tolerated(members int) int { return (members - 1) / 3 }

// awaitAll waits until a check passes for each host.
func (l *life) awaitAll(what string, hosts []*host, check func(*host) error) {
	ends := time.Now().Add(readyWithin)
	for _, h := range hosts {
		l.await(what, time.Until(ends), func() error { return check(h) })
	}
}

// await repeats a check until it passes, and fails the life with its last error if that takes
// too long.
func (l *life) await(what string, within time.Duration, check func() error) {
	for began := time.Now(); ; l.sleep(min(100*time.Millisecond+time.Since(began)/8, time.Second)) {
		err := check()
		if err == nil {
			return
		}
		if time.Since(began) > within && l.ctx.Err() == nil {
			l.describe()
			l.fatalf("waited in vain until %s: %v", what, err)
		}
	}
}

func (l *life) awaitReady() { l.awaitAll("all nodes are ready", l.nodes(), (*host).ready) }

// awaitStatus waits until a condition holds for the status of each node.
func (l *life) awaitStatus(what string, holds func(cluster.Status) bool) {
	l.awaitAll(what, l.nodes(), func(h *host) error {
		s, err := h.status()
		if err == nil && !holds(s) {
			err = fmt.Errorf("%s: %+v", h, s.Node)
		}
		return err
	})
}

func (l *life) awaitLevel(want uint64) {
	l.awaitStatus(fmt.Sprint("the cluster is at level ", want), func(s cluster.Status) bool {
		return s.Node.Level.Level == want
	})
	l.level = want
}

// awaitOneStream waits until all nodes have applied the same stream, and checks that none has
// seen another one misbehave.
func (l *life) awaitOneStream() {
	l.await("all nodes are at one index", readyWithin, func() error {
		hashes := map[uint64]string{}
		for _, h := range l.nodes() {
			s, err := h.status()
			if err != nil {
				return err
			}
			at := s.Node.Stream
			if other, ok := hashes[at.Index]; ok && other != at.Hash || at.Hash == "" {
				l.fatalf("the stream of %s has the hash %q at index %d, that of another node %q",
					h, at.Hash, at.Index, other)
			}
			hashes[at.Index] = at.Hash
			for _, p := range s.Peers {
				if p.Malformed+p.Breaches > 0 && !l.mayFork(p.Member) {
					l.fatalf("%s reports a misbehaving peer: %+v", h, p)
				}
			}
		}
		if len(hashes) > 1 {
			return fmt.Errorf("they are at %v", hashes)
		}
		return nil
	})
}

// describe logs the status of each node, and saves the stacks of all goroutines.
func (l *life) describe() {
	for _, h := range l.hosts {
		status, err := h.request("GET /status", nil)
		l.logf("ready: %v; status: %v", h.ready(), errors.Join(err, os.WriteFile(h.dir+".json", status, 0o600)))
	}
	writeStacks(l.dir)
}

// end stops all that still runs.
func (l *life) end() {
	l.cancel()
	for _, c := range append(l.retired, l.clients) {
		c.stop()
	}
	for _, h := range l.hosts {
		if p := h.process; p != nil {
			p.die()
			p.sockets.dead.Store(true)
			p.sockets.closeAll()
		}
	}
	l.removeTaps()
	l.outside.closeAll()
	time.Sleep(stopWithin) // lets the last timers fire
	if err := l.log.Close(); err != nil {
		l.t.Error(err)
	}
}

// atRest calls f while all other goroutines of the life are blocked, so that f sees the files as
// they are at one instant.
func (l *life) atRest(f func()) {
	l.resting <- struct{}{}
	defer func() { <-l.resting }()
	synctest.Wait()
	f()
}

// errorf fails the life. Its goroutines end when they next sleep.
func (l *life) errorf(format string, args ...any) {
	if l.ctx.Err() == nil {
		l.logf("FAILED: "+format, args...)
		l.t.Errorf("%s: %s", strings.Join(l.storms, ", "), fmt.Sprintf(format, args...))
		l.cancel()
	}
}

// fatalf fails the life and ends the calling goroutine, which must be the directing one or that of
// a fault.
func (l *life) fatalf(format string, args ...any) {
	l.errorf(format, args...)
	runtime.Goexit()
}

func (l *life) check(err error) {
	if err != nil {
		l.fatalf("%v", err)
	}
}

// sleep lets virtual time pass. It ends the calling goroutine if the life has failed.
func (l *life) sleep(d time.Duration) {
	if !pace.Sleep(l.ctx, d) || l.ctx.Err() != nil {
		runtime.Goexit()
	}
}

// newRand returns a source of random numbers for another goroutine.
func (l *life) newRand() *rand.Rand { return splitRand(l.rng) }

func splitRand(rng *rand.Rand) *rand.Rand { return rand.New(rand.NewPCG(rng.Uint64(), 0)) }

func pick[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

func between(rng *rand.Rand, least, most time.Duration) time.Duration {
	return least + time.Duration(rng.Int64N(int64(most-least)+1))
}

// shuffled returns the hosts in a random order.
func shuffled(rng *rand.Rand, hosts []*host) (order []*host) {
	for _, i := range rng.Perm(len(hosts)) {
		order = append(order, hosts[i])
	}
	return order
}
