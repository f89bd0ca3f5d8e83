package trial

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// The kinds of faults.
const (
	Kill     = "kill"     // a node is killed and started again
	Freeze   = "freeze"   // a node is paused, and resumed later
	Cut      = "cut"      // links between nodes drop all packets
	Wipe     = "wipe"     // a node is killed, and its data directory emptied
	Rollback = "rollback" // a node is killed, and its data directory is replaced with an earlier backup
	KillAll  = "killall"  // all nodes are killed at once
	Full     = "full"     // a node's disk is full
	Hang     = "hang"     // each write to a node's disk hangs
)

// Kinds lists the kinds of faults that work in any trial. DiskKinds lists the kinds that
// need Config.Disks.
var (
	Kinds     = []string{Kill, Freeze, Cut, Wipe, Rollback, KillAll}
	DiskKinds = []string{Full, Hang}
)

// The ways in which links are cut.
const (
	alone  = "alone"  // one node is cut off from all others
	deaf   = "deaf"   // nothing reaches one node
	mute   = "mute"   // nothing leaves one node
	pair   = "pair"   // two nodes are cut off from each other
	halves = "halves" // one half of the nodes is cut off from the other half
)

var cuts = []string{alone, deaf, mute, pair, halves}

// How long faults last. In runs of under two minutes the limit is longestInShortRun.
const (
	shortest          = 100 * time.Millisecond
	longest           = 10 * time.Second
	longestInShortRun = 6 * time.Second
	longestDisk       = time.Minute // a Hang fault lasts this long, and a Full fault up to half as long
)

// Fault is one fault to inject.
type Fault struct {
	Kind string

	// All members in some order, after a follower if the fault is one's. The fault hits the first
	// node, or the first two or the first half for some cuts.
	Order []int

	Lasts time.Duration // time until the node is restarted or resumed, or its links or disk work again
	way   string        // for the kind Cut: which links are cut, one of the values in cuts
	copy  bool          // also back up the data directory while the node is down
}

// draw returns a random fault of one of these kinds. The parameter "longest" limits its duration,
// except for faults of disks.
func draw(rng *rand.Rand, kinds []string, nodes []int, longest time.Duration) Fault {
	f := Fault{
		Kind:  kinds[rng.IntN(len(kinds))],
		way:   cuts[rng.IntN(len(cuts))],
		Order: rng.Perm(len(nodes)),
		copy:  rng.IntN(2) == 0,
	}
	f.Order = container.Map(f.Order, func(i int) int { return nodes[i] })
	switch {
	case f.Kind == Hang && longest > longestInShortRun:
		f.Lasts = longestDisk
	case f.Kind == Full && longest > longestInShortRun:
		f.Lasts = shortest + time.Duration(rng.Int64N(int64(longestDisk/2)))
	case slices.Contains([]string{Freeze, Cut, Full, Hang}, f.Kind):
		f.Lasts = shortest + time.Duration(rng.Int64N(int64(longest-shortest)))
	default: // in half of the cases a killed node is restarted at once
		f.Lasts = time.Duration(rng.Int64N(int64(longest/3))) * time.Duration(rng.IntN(2))
	}
	return f
}

// stopsOrder reports whether the fault takes the quorum away.
func (f Fault) stopsOrder() bool { return f.Kind == KillAll || f.Kind == Cut && f.way == halves }

func (f Fault) String() string {
	what := fmt.Sprintf("%s node %d", f.Kind, f.Order[0])
	switch {
	case f.Kind == KillAll:
		what = f.Kind
	case f.Kind == Cut && f.way == halves:
		what = fmt.Sprintf("cut halves %v", f.Order[:len(f.Order)/2])
	case f.Kind == Cut && f.way == pair:
		what = fmt.Sprintf("cut %d from %d", f.Order[0], f.Order[1])
	case f.Kind == Cut:
		what = fmt.Sprintf("cut node %d %s", f.Order[0], f.way)
	}
	return fmt.Sprintf("%s for %.3fs", what, f.Lasts.Seconds())
}

// InjectFor injects random faults of these kinds for some time. Each starts when all nodes are
// ready again after the previous one. A fault of a follower goes with each fault of the members.
func (tr *Trial) InjectFor(lasts time.Duration, kinds []string) {
	tr.t.Helper()
	if tr.faults == nil {
		tr.faults = rand.New(rand.NewPCG(tr.config.Seed, 1))
	}

	rng := tr.faults
	counts, most := map[string]int{}, longest
	if lasts < 2*time.Minute {
		most = longestInShortRun
	}
	changes, changed := slices.Contains(kinds, Members), time.Time{}
	kinds = slices.DeleteFunc(slices.Clone(kinds), func(kind string) bool { return kind == Members })
	if changes {
		tr.awaitList()
	}
	for ends := time.Now().Add(lasts); time.Now().Before(ends); {
		if changes && (len(kinds) == 0 || time.Since(changed) > changeEvery) {
			tr.changeMembers(rng, kinds, most)
			changed = time.Now() // only now, or slow changes would leave no time for other faults
			counts[Members]++
			continue
		}
		f := draw(rng, kinds, tr.Present(), most)
		tr.Inject(f, tr.drawForFollower(kinds, tr.Present(), most)...)
		counts[f.Kind]++
		time.Sleep(time.Duration(rng.Int64N(int64(time.Second))))
	}
	tr.t.Logf("seed %d: %v", tr.config.Seed, counts)
}

// Inject injects a fault together with any faults of followers, and waits until they are over and
// all nodes are ready again.
func (tr *Trial) Inject(f Fault, ofFollowers ...Fault) {
	tr.t.Helper()
	tr.harm(append([]Fault{f}, ofFollowers...)...)
	tr.AwaitReady()
	if f.Kind == Wipe || f.Kind == Rollback {
		tr.AwaitAncient()
	}
}

// harm injects faults of different nodes at once, and returns when all are over.
func (tr *Trial) harm(faults ...Fault) {
	tr.t.Helper()
	slices.SortFunc(faults, func(a, b Fault) int { return cmp.Compare(a.Lasts, b.Lasts) })
	mends := container.Map(faults, tr.begin)

	began := time.Now()
	for i, f := range faults {
		time.Sleep(f.Lasts - time.Since(began))
		mends[i]()
		tr.Logf("over: %s", f)
	}
}

// begin injects a fault, and returns the function that ends it.
func (tr *Trial) begin(f Fault) (mend func()) {
	tr.t.Helper()
	tr.Logf("%s", f)
	if f.stopsOrder() {
		tr.outages = append(tr.outages, outage{from: time.Now()})
	}

	switch node := f.Order[0]; f.Kind {
	case Full, Hang:
		return tr.HarmDisk(f.Kind, node)
	case Freeze:
		tr.Pause(node)
		return func() { tr.Resume(node) }
	case Cut:
		return tr.cut(&f)
	case KillAll:
		tr.Kill(f.Order...)
		return func() { tr.Restart(f.Order...) }
	default:
		tr.Kill(node)
		tr.spoil(f)
		return func() { tr.Restart(node) }
	}
}

// spoil wipes, rolls back or backs up the data directory of a killed node, as the fault says.
func (tr *Trial) spoil(f Fault) {
	tr.t.Helper()
	node := f.Order[0]
	restore := tr.backups[node]
	switch {
	case f.Kind == Wipe:
		tr.Wipe(node)
	case f.Kind == Rollback && restore != nil:
		restore()
	case f.Kind == Rollback || f.copy:
		tr.Logf("a backup of node %d is taken", node)
		tr.backups[node] = tr.Backup(node)
	}
}

// cut begins a fault of the kind Cut, and returns the function that ends it.
func (tr *Trial) cut(f *Fault) (mend func()) {
	tr.cutting = append(tr.cutting, f)
	tr.setLinks()

	return func() {
		tr.cutting = slices.DeleteFunc(tr.cutting, func(other *Fault) bool { return other == f })
		tr.setLinks()
	}
}

// setLinks cuts the links that any lasting fault selects, and heals the others.
func (tr *Trial) setLinks() {
	for from := range tr.Nodes {
		for to := range tr.Nodes {
			selected := slices.ContainsFunc(tr.cutting, func(f *Fault) bool { return f.cutsLink(from, to) })
			tr.Network.Set(from, to, cluster.Link{Cut: selected && from != to})
		}
	}
}

// cutsLink reports whether f.way and f.Order select a link. Followers still reach a deaf or mute
// member, so they have to find out that it is of no use.
func (f Fault) cutsLink(from, to int) bool {
	switch node := f.Order[0]; f.way {
	case alone:
		return from == node || to == node
	case deaf:
		return to == node && slices.Contains(f.Order, from)
	case mute:
		return from == node && slices.Contains(f.Order, to)
	case pair:
		return slices.Contains(f.Order[:2], from) && slices.Contains(f.Order[:2], to)
	default:
		half := f.Order[:len(f.Order)/2]
		return slices.Contains(half, from) != slices.Contains(half, to)
	}
}

// Kill kills the given nodes at the same time.
func (tr *Trial) Kill(nodes ...int) {
	tr.t.Helper()
	tr.Cluster.Kill(nodes...)
	for _, i := range nodes {
		tr.killed[tr.world.Booted(i)] = true
	}
}

// Stop stops a node cleanly.
func (tr *Trial) Stop(i int) {
	tr.t.Helper()
	tr.Logf("stop node %d", i)
	if code := tr.Terminate(i); code != 0 {
		tr.t.Errorf("node %d was stopped and ended with %d", i, code)
	}
	tr.world.Booted(i)
}
