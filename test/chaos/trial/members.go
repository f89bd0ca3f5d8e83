package trial

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/test/kit"
)

// Members is the kind of fault by which members are added, removed and replaced. It
// needs Config.Spares.
const Members = "members"

// changeEvery is the time from the end of a change of members until the next is due. A due change waits
// until the current fault is over.
const changeEvery = 15 * time.Second

// changeMembers adds, removes or replaces random members, without letting the cluster shrink below
// its initial size. If the parameter "kinds" is not empty, a fault of one of those kinds hits the
// old members at about the same time as they approve the change.
func (tr *Trial) changeMembers(rng *rand.Rand, kinds []string, longest time.Duration) {
	tr.t.Helper()
	old := tr.Present()
	rng.Shuffle(len(old), func(i, j int) { old[i], old[j] = old[j], old[i] })
	join, addrs := tr.Spares(rng.IntN(4))
	leave := old[len(old)-min(len(old)-1, rng.IntN(len(old)+len(join)-tr.config.Nodes+1)):]
	tr.changes++
	if len(join)+len(leave) == 0 || rng.IntN(5) == 0 {
		tr.replace(old[0], old[1:], rng.IntN(2) == 0)
		return
	}
	tr.Logf("members %v: %v join, %v leave", tr.Present(), join, leave)
	book := tr.Propose(old[:1], command(addrs, leave)...)
	for _, i := range join {
		tr.Wipe(i)
	}
	tr.Join(book, join...)

	// By how much the fault precedes the approvals.
	lead := time.Duration(rng.Int64N(int64(600*time.Millisecond))) - 400*time.Millisecond
	if rng.IntN(2) == 0 {
		time.Sleep(longest / 3) // give the new members time to start before the change is approved
	}
	approved := make(chan bool, 1)
	go func() {
		time.Sleep(lead)
		approved <- kit.Comes(catchUpWithin, func() bool {
			out, _ := tr.Members(old, "approve", book, "--timeout", "1s")
			time.Sleep(200 * time.Millisecond)
			return strings.Contains(out, " is in force\n")
		})
	}()
	if len(kinds) > 0 {
		time.Sleep(-lead)
		f := draw(rng, kinds, old, longest)

		// A removed node may already have exited.
		if f.Kind != Cut && f.Kind != KillAll && slices.Contains(leave, f.Order[0]) {
			f.Kind = Kill
		}
		tr.harm(append([]Fault{f}, tr.drawForFollower(kinds, old, longest)...)...)
	}
	if !<-approved {
		tr.describe()
		tr.t.Fatal("the new member list did not take effect")
	}
	for _, i := range leave {
		tr.retire(i)
	}
	tr.awaitList()
}

// command returns the arguments of foxmq members for a change.
func command(addrs []string, leave []int) []string {
	args, prefix := append([]string{"add"}, addrs...), "--remove="
	if len(addrs) == 0 {
		args, prefix = []string{"remove"}, ""
	}
	return append(args, container.Map(leave, func(i int) string { return prefix + strconv.Itoa(i) })...)
}

// replace gives a member a new key. If dead is set, it first kills the node and wipes its data. All
// other members must be running.
func (tr *Trial) replace(node int, others []int, dead bool) {
	tr.t.Helper()
	tr.Logf("members %v: %d is replaced, dead: %v", tr.Present(), node, dead)
	if dead {
		tr.Kill(node)
		tr.Wipe(node)
		delete(tr.backups, node)
	}
	book := tr.Propose(others, "replace", strconv.Itoa(node))
	if !dead {
		tr.retire(node)
	}
	tr.Join(book, node)
	tr.awaitList()
}

func (tr *Trial) retire(node int) {
	tr.t.Helper()
	tr.AwaitRemoved(node)
	tr.world.Booted(node)
	delete(tr.backups, node)
}

// awaitList waits until all nodes use the latest member list, and their stream hashes agree.
func (tr *Trial) awaitList() {
	tr.t.Helper()
	for _, i := range tr.Serving() {
		tr.Nodes[i].AwaitList(tr.changes + 1)
	}
	tr.AwaitReady()
	tr.AwaitAncient()
	tr.AwaitOneStream()
	tr.renewTokens()
}
