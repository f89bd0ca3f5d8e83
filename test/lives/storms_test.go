package lives

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// stormKind is something that happens to a cluster that works, after which it must work again.
type stormKind struct {
	name    string
	weight  int
	members int // how many it needs at least
	needs   need
	happen  func(*storm)
}

// need is what a kind of storm asks of its cluster.
type need int

const (
	anyCluster need = iota
	oldProgram
	someFollowers
	tappedFollowers
)

func (n need) followers() bool { return n == someFollowers || n == tappedFollowers }

// founding reports whether the cluster must be founded for the storm, which so can only come first.
func (n need) founding() bool { return n == oldProgram || n == tappedFollowers }

var stormKinds = []*stormKind{
	{"faults", 26, 1, anyCluster, func(s *storm) { s.addFaults(1+s.rng.IntN(4), s.present()) }},
	{"absence", 10, 1, anyCluster, (*storm).absence},
	{"members", 18, 1, anyCluster, (*storm).changeMembers},
	{"missed", 1, 4, anyCluster, (*storm).missChange},
	{"upgrade", 10, 1, oldProgram, (*storm).upgrade},
	{"outage", 8, 4, anyCluster, (*storm).outage},
	{"rolling", 8, 1, anyCluster, (*storm).roll},
	{"copies", 10, 1, anyCluster, (*storm).restoreCopies},
	{"backup", 5, 1, anyCluster, (*storm).restoreBackup},
	{"blackout", 6, 1, anyCluster, (*storm).blackout},
	{"clocks", 10, 1, anyCluster, (*storm).wrongClocks},
	{"disks", 6, 4, anyCluster, (*storm).replaceDisks},
	{"idle", 5, 1, anyCluster, (*storm).idle},
	{"scarce", 8, 2, anyCluster, (*storm).scarce},
	{"followers", 16, 1, someFollowers, func(s *storm) { s.addFollowerFaults(1+s.rng.IntN(4), s.present()) }},
	{"death", 5, 1, someFollowers, (*storm).death},
	{"liar", 20, 4, tappedFollowers, (*storm).lie},
	{"cheat", 5, 1, tappedFollowers, (*storm).cheat},
}

// drawStorms draws the storms of a life.
func (l *life) drawStorms() (storms []*stormKind) {
	var lots []*stormKind
	for _, k := range stormKinds {
		possible := l.followers > 0 || !k.needs.followers()
		if possible && (l.only == "" || l.only == k.name) {
			lots = append(lots, slices.Repeat([]*stormKind{k}, k.weight)...)
		}
	}
	if len(lots) == 0 {
		l.fatalf("there is no storm %q", l.only)
	}
	for i := range pick(l.rng, 1, 1, 1, 1, 2, 2, 3) {
		k := pick(l.rng, lots...)
		again := k.name == "scarce" && slices.Contains(storms, k) // it is long, and has several trials itself
		if i == 0 || !k.needs.founding() && !again {
			storms = append(storms, k)
		}
	}
	return storms
}

// storm is a storm while it happens. The directing goroutine draws its faults, and each runs on a
// goroutine of its own.
type storm struct {
	*life
	running   sync.WaitGroup
	forgetful []*host  // members that lose events which they have signed; they count as faulty until those are ancient
	mayForget int      // how many of those the cluster tolerates
	rescued   bool     // the operator has given a member the address book
	moments   []string // log lines that faults may wait for, to strike while something is half done
}

// weather lets a storm happen, and waits until the cluster has recovered.
func (l *life) weather(k *stormKind) {
	if len(l.present()) < k.members {
		return
	}
	l.storms = append(l.storms, k.name)
	l.logf("storm: %s", k.name)
	s := &storm{
		life: l, mayForget: tolerated(len(l.present())),
		moments: []string{"starting node", "quorum lost", "is declared dead", "starting again"},
	}
	defer s.running.Wait()
	stopChanging := l.steward.keepChanging()
	defer stopChanging()

	k.happen(s)
	s.running.Wait()
	stopChanging()
	l.logf("the faults are over")
	l.awaitReady()
	l.logf("all nodes are ready")
	l.steward.enact()
	if len(s.forgetful) > 0 {
		l.awaitAncient()
	}
}

// awaitAncient waits until the events that members have lost are too old to matter.
func (l *life) awaitAncient() {
	const ancientRounds = 32
	var target uint64
	l.awaitStatus("all nodes tell their round", func(s cluster.Status) bool {
		target = max(target, s.Node.Round+ancientRounds)
		return true
	})
	l.awaitStatus("lost events are ancient", func(s cluster.Status) bool { return s.Node.Round >= target })
}

// fault is one thing that goes wrong.
type fault struct {
	*storm
	rng   *rand.Rand
	hosts []*host // the fault hits the first one, or the first few
	lasts time.Duration
}

// faultKind is a kind of fault. If it forgets, the first host loses events that it has signed.
type faultKind struct {
	name    string
	forgets bool
	happen  func(*fault)
}

var (
	killFault = faultKind{"kill", false, func(f *fault) { f.takeDown(f.hosts[:1], f.kill) }}
	cutFault  = faultKind{"cut", false, (*fault).cutOff}
	fullFault = faultKind{"full disk", false, func(f *fault) { f.while(f.hosts[0].disk.full.Add) }}
	hangFault = faultKind{"hanging disk", false, func(f *fault) { f.while(f.hosts[0].disk.hangs.Add) }}

	drainFault = faultKind{"drain", false, (*fault).drain}
	stopFault  = faultKind{"stop", false, func(f *fault) {
		f.takeDown(f.hosts[:1], func(h ...*host) { h[0].terminate() })
	}}
	wipeFault = faultKind{"wipe", true, func(f *fault) {
		f.takeDown(f.hosts[:1], func(h ...*host) { f.kill(h...); h[0].wipe() })
	}}
)

var faultKinds = []faultKind{
	killFault, killFault, cutFault, fullFault, hangFault, stopFault, drainFault,
	{"kill all", false, func(f *fault) { f.takeDown(f.hosts, f.kill) }},
	{"power loss", true, func(f *fault) { f.takeDown(f.hosts[:1], func(h ...*host) { f.losePower(f.rng, h...) }) }},
	wipeFault,
	{"rollback", true, (*fault).rollBack},
	{"deaf", false, func(f *fault) { f.cut(f.hosts, f.hosts[:1], false) }},
	{"mute", false, func(f *fault) { f.cut(f.hosts[:1], f.hosts, false) }},
	{"cut pair", false, func(f *fault) { f.cut(f.hosts[:1], f.hosts[len(f.hosts)-1:], true) }},
	{"cut halves", false, func(f *fault) { f.cut(f.hosts[:len(f.hosts)/2], f.hosts[len(f.hosts)/2:], true) }},
	{"loss", false, (*fault).loseDatagrams},
	{"slow disk", false, func(f *fault) { f.while(f.hosts[0].disk.slow.Add) }},
	{"clock", false, (*fault).setClock},
	{"thin link", false, (*fault).thinLinks},
	{"slow processor", false, (*fault).slowProcessors},
	freezeFault, freezeFault,
}

// addFaults starts random faults on these members, and up to as many on followers. Any number of
// nodes may be unavailable at once, but no more may forget what they have signed than the
// cluster tolerates.
func (s *storm) addFaults(count int, hosts []*host) {
	for range count {
		kind, order := pick(s.rng, faultKinds...), shuffled(s.rng, hosts)
		if kind.forgets && (kind.name != "power loss" || s.options.Durability != "sync") &&
			!s.allowForgetting(order[0]) {
			kind = killFault
		}
		s.addFault(kind, order)
	}
	if len(s.following()) > 0 {
		s.addFollowerFaults(s.rng.IntN(count+1), hosts)
	}
}

// addFault starts a fault at a random moment, for a random time.
func (s *storm) addFault(kind faultKind, order []*host) {
	lasts := between(s.rng, 0, pick(s.rng, 0, time.Second, 4*time.Second, 8*time.Second, 16*time.Second))
	moment := pick(s.rng, append([]string{"", "", ""}, s.moments...)...)
	f := &fault{s, s.newRand(), order, lasts}
	s.running.Go(func() {
		f.awaitMoment(moment)
		f.strike(kind)
	})
}

func (s *storm) allowForgetting(h *host) bool {
	if !slices.Contains(s.forgetful, h) {
		if len(s.forgetful) >= s.mayForget || h.leaving.Load() {
			return false
		}
		s.forgetful = append(s.forgetful, h)
	}
	s.forgot.Store(h.number, true) // it forks if only a node that is down has its last event
	return true
}

// awaitMoment waits until shortly after a node has logged the text, but not for long. Without a
// text it waits a random time.
func (f *fault) awaitMoment(text string) {
	if text == "" {
		f.sleep(between(f.rng, 0, 2*time.Second))
		return
	}
	select {
	case <-f.logged(text):
	case <-time.After(6 * time.Second):
	}
	f.sleep(between(f.rng, 0, pick(f.rng, 0, 5*time.Millisecond, 4*f.network.delay, 20*f.network.delay)))
}

func (f *fault) strike(kind faultKind) {
	what := fmt.Sprintf("%s %v", kind.name, f.hosts)
	f.logf("%s for %v", what, f.lasts)
	f.hosts[0].faults.Add(1)
	defer f.hosts[0].faults.Add(-1)

	kind.happen(f)
	f.logf("%s is over", what)
}

// lockAll locks hosts, always in the same order.
func lockAll(hosts []*host) (unlock func()) {
	var unlocks []func()
	for _, h := range slices.SortedFunc(slices.Values(hosts),
		func(a, b *host) int { return strings.Compare(a.name, b.name) }) {
		unlocks = append(unlocks, h.lock())
	}
	return func() {
		for _, unlock := range unlocks {
			unlock()
		}
	}
}

// takeDown ends nodes by the function end, and starts them again when the fault is over.
func (f *fault) takeDown(hosts []*host, end func(...*host)) {
	defer lockAll(hosts)()
	end(hosts...)
	f.sleep(f.lasts)
	for _, h := range hosts {
		h.start()
		f.sleep(between(f.rng, 0, 300*time.Millisecond))
	}
}

// drain sends a node's clients away and then stops it, as an operator does for maintenance.
func (f *fault) drain() {
	f.takeDown(f.hosts[:1], func(hosts ...*host) {
		_, _ = hosts[0].request("POST /v1/drain?wait=0", nil) // fails if the node is not up yet
		f.sleep(between(f.rng, 0, 2*time.Second))
		hosts[0].terminate()
	})
}

// while counts a fault for as long as it lasts.
func (f *fault) while(add func(int32) int32) {
	add(1)
	defer add(-1)
	f.sleep(f.lasts)
}

func (f *fault) cut(from, to []*host, bothWays bool) {
	f.while(func(n int32) int32 {
		f.network.change(from, to, func(l *link) { l.cuts += int(n) })
		if bothWays {
			f.network.change(to, from, func(l *link) { l.cuts += int(n) })
		}
		return 0
	})
}

// cutOff cuts a node off from the members. Followers may still reach it.
func (f *fault) cutOff() {
	f.cut(f.hosts[:1], slices.Concat(f.hosts, pick(f.rng, nil, f.following())), true)
}

func (f *fault) loseDatagrams() {
	from := f.hosts[:1+f.rng.IntN(len(f.hosts))]
	f.while(func(n int32) int32 {
		f.network.change(from, f.hosts, func(l *link) { l.lossy += int(n) })
		return 0
	})
}

// rollBack gives a node its data directory of an earlier storm, or of a moment ago.
func (f *fault) rollBack() {
	f.takeDown(f.hosts[:1], func(hosts ...*host) {
		h := hosts[0]
		if h.copy == "" {
			h.takeCopy()
			f.sleep(between(f.rng, 0, 3*time.Second))
		}
		f.kill(h)
		h.rollBack()
	})
}

// setClock sets a machine's clock, and leaves it wrong. A node reads it at its next start.
func (f *fault) setClock() {
	most := pick(f.rng, time.Second, 50*time.Second, time.Hour, 72*time.Hour)
	f.setSkew(f.hosts[0], between(f.rng, -most, most))
	f.logf("the clock of %s is ahead by %v", f.hosts[0], time.Duration(f.hosts[0].skew.Load()))
	if f.rng.IntN(3) > 0 {
		f.takeDown(f.hosts[:1], func(hosts ...*host) {
			hosts[0].terminate()
			hosts[0].boot += f.rng.IntN(2)
		})
	}
}

func (s *storm) outage() {
	s.clients.spreadWorkers()
	s.takeOut(s.present()[s.rng.IntN(workers)], outageFaults...)
}

var outageFaults = []faultKind{killFault, cutFault, fullFault, hangFault}

// takeOut takes one node out for long, by one of the faults. Meanwhile the others must serve
// everybody, and take over its share of the queue and the bridge.
func (s *storm) takeOut(victim *host, by ...faultKind) {
	c := s.clients
	others := slices.DeleteFunc(slices.Clone(s.present()), func(h *host) bool { return h == victim })
	noticed := 2*s.options.NodeTimeout + 5*time.Second // QUIC takes 5 s to give up a connection
	f := &fault{s, s.newRand(), append([]*host{victim}, others...), noticed + servedWithin}
	kind := pick(s.rng, by...)
	s.running.Go(func() { f.strike(kind) })
	s.sleep(noticed)
	promised := c.publishersOnly().Promised()
	s.sleep(servedWithin - time.Millisecond)
	stranded := kind.name == cutFault.name && s.options.QuorumTimeout == 0 // the victim then keeps its clients
	if !c.worked(promised) || !stranded && !c.crowd.Received(promised) {
		s.describe()
		s.fatalf("messages wait for %s: clients have all: %v, workers: %v",
			victim, c.crowd.Received(promised), c.workers.Received(promised))
	}
}

// servedWithin is how long clients may take to get a message while one node is out. They may have
// to give up that node first.
const servedWithin = 20 * time.Second

// roll takes out one node after the other, so that every client loses its node.
func (s *storm) roll() {
	hosts := shuffled(s.rng, s.nodes())
	for i := range hosts {
		f := &fault{s, s.newRand(), slices.Concat(hosts[i:], hosts[:i]), between(s.rng, 0, 10*time.Second)}
		f.strike(pick(s.rng, drainFault, stopFault, killFault, cutFault))
		s.awaitReady()
	}
}

// upgrade installs the new program on one host after the other. Some go back to the old program in
// between, if that still starts.
func (s *storm) upgrade() {
	old := s.level
	s.upgraded.Store(true)
	s.moments = []string{"the cluster will rise to it", levelRaised, "starting node"}
	s.addFaults(s.rng.IntN(3), s.present())
	s.watchRise(old)
	install := func(h *host, supports uint64) {
		defer h.lock()()
		s.logf("%s gets a program of level %d", h, supports)
		h.terminate()
		h.level.Store(supports)
		h.start()
	}
	for _, h := range shuffled(s.rng, s.present()) {
		install(h, level.Highest)
		s.sleep(between(s.rng, 0, time.Second))
	}
	if h := pick(s.rng, s.present()...); s.rng.IntN(2) == 0 {
		s.sleep(between(s.rng, 0, 2*s.options.LevelDelay))
		install(h, old)
		s.sleep(between(s.rng, 0, 4*time.Second))
		install(h, level.Highest)
	}
	s.running.Wait()
	s.awaitLevel(level.Highest)
}

// needsNewerProgram reports whether a node has ended because the cluster, or its own promise, is at
// a level that it does not support.
func needsNewerProgram(err error) bool {
	return err != nil && strings.Contains(err.Error(), "machine level")
}

// idle lets a long time pass without a message: minutes, hours or days. Sometimes all nodes are
// switched off meanwhile.
func (s *storm) idle() {
	c := s.clients
	c.drain()
	c.judgeAgents()
	c.fleet.running.Wait()
	lasts := between(s.rng, time.Minute, 4*time.Minute)
	switch lot := s.rng.IntN(400); {
	case lot < 200:
		f := &fault{s, s.newRand(), s.nodes(), between(s.rng, time.Minute, 4*24*time.Hour)}
		f.strike(faultKind{"all off", false, func(f *fault) { f.takeDown(f.hosts, f.kill) }})
		lasts = 0
	case lot == 200:
		lasts = between(s.rng, 25*time.Hour, 50*time.Hour)
	case lot < 210:
		lasts = between(s.rng, time.Hour, 2*time.Hour)
	}
	if lasts >= time.Hour {
		c.removeBridge()
	}
	s.logf("idle for %v", lasts)
	s.sleep(lasts)
	s.awaitReady()
	c.finish()
}
