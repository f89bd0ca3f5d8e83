package replica_test

import (
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime/debug"
	"slices"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
)

var (
	restartSeed     = flag.Int("restart.seed", -1, "run only this seed, and print its commands")
	restartFirst    = flag.Int("restart.first", 0, "the first seed")
	restartCommands = flag.Int("restart.commands", 0, "how many commands to apply at the highest level")
)

// Whatever nodes submit, nothing panics, the state loads, and the loaded machine has the same fields,
// results and prices as one that has kept running.
//
// The test also fails unless it has used every kind of command, and every field of the commands and
// of the state. Teach traffic what is new.
func TestARestartChangesNothing(t *testing.T) {
	all := &restartTotals{reach: reach{commands: newCensus(neverInCommands), state: newCensus(neverInState)}}
	if *restartSeed >= 0 {
		runRestarts(t, *restartSeed, all)
		return
	}

	seeds := 0
	for ; all.atHighest < wantedCommands(); seeds++ {
		runRestarts(t, *restartFirst+seeds, all)
	}
	if testing.Short() {
		return
	}

	// Any change of traffic moves the rare cases to other seeds, so search for them.
	const mostSeeds = 1000
	for ; len(all.gaps()) > 0 && seeds < mostSeeds; seeds++ {
		runRestarts(t, *restartFirst+seeds, all)
	}
	for _, gap := range all.gaps() {
		t.Errorf("%s; draw it in traffic_*_test.go, or give a reason in fields_reasons_test.go", gap)
	}
	t.Logf("%d seeds, %d commands, %d of them at level %d, %d loads",
		seeds, all.ordered, all.atHighest, level.Highest, all.loads)
}

func wantedCommands() int {
	switch {
	case *restartCommands > 0:
		return *restartCommands
	case os.Getenv("FOXMQ_LONG") != "":
		return 10_000_000
	case testing.Short():
		return 4000
	}
	return 30_000
}

type restartTotals struct {
	reach
	ordered   int
	atHighest int
	loads     int
}

func runRestarts(t *testing.T, seed int, all *restartTotals) {
	defer func() {
		if cause := recover(); cause != nil {
			t.Errorf("panic: %v\n%s", cause, debug.Stack())
		}
		if t.Failed() {
			t.Fatalf("after %d commands; repeat it with -restart.seed=%d", all.ordered, seed)
		}
	}()

	random := rand.New(rand.NewPCG(uint64(seed), 0))
	x := newTraffic(random, newRestarts(t, random, all))
	length := uint64(400)
	x.every = 20 + x.Uint64N(120)
	if seed%64 == 0 {
		length = 200
		x.every = 1
	}

	x.order(0, &command.Tick{}) // a machine has no records before its first transaction
	x.setPolicy()
	for x.Index() < length {
		if x.Level() < level.Highest && x.oneIn(200) {
			x.rise()
		}
		x.step()
	}
}

// followerNonce is that of all followers in restarts.
var followerNonce = follower.Nonce{1}

// restarts is a reloaded machine with what its node would add: a list of members, and a history.
type restarts struct {
	*reloaded
	members *membership.List
	history []command.Past
	totals  *restartTotals
}

func newRestarts(t *testing.T, x *rand.Rand, totals *restartTotals) *restarts {
	at := level.Highest
	if x.IntN(4) == 0 {
		at = anyOf(x, levels...)
	}
	founders := anyOf(x, 1, 2, 4, 4)
	reachesBudgets := x.IntN(4) == 0
	reviewsSlowly := anyOf(x, false, true)

	r := &restarts{
		reloaded: newReloadedOf(t, founders, at, reachableLimits(x)),
		members:  firstTestbedMembers(founders),
		totals:   totals,
	}
	r.now = 1e18
	r.configure(func(m *replica.Machine) {
		m.SetMembers(r.members)
		m.VerifyPromises(func(*event.LevelPromise) bool { return true })
		if reachesBudgets {
			m.RetainAtGreatCost()
		}
		if reviewsSlowly {
			m.ReviewSlowly()
		}
	})
	return r
}

func firstTestbedMembers(n int) *membership.List {
	return &membership.List{Number: 1, Members: testbedMembers.Members[:n]}
}

// reachableLimits returns limits of which a few clients can reach some.
func reachableLimits(x *rand.Rand) limit.Limits {
	limits := limit.Defaults
	for l := range limit.Count {
		switch {
		case x.IntN(4) > 0:
		case l.InBytes():
			limits.Set(l, anyOf[int64](x, 3000, 8000, 30_000))
		default:
			limits.Set(l, anyOf[int64](x, 2, 4, 8, 32))
		}
	}

	limits.Replay = anyOf(x, 1, 1, 2, 1024)
	limits.Queue = anyOf(x, limits.Queue, limits.Queue, 2, 5, 150)
	return limits
}

// order applies a node's next transaction, unless the applier would skip it.
func (r *restarts) order(node int, cmd command.Command) {
	isMember := slices.ContainsFunc(r.members.Members, func(m membership.Member) bool { return m.Number == node })
	if _, isFollower := r.Followers().ByNumber(node); !isMember && !isFollower {
		return
	}

	h := r.NextHeader(node)
	h.Incarnation = max(h.Incarnation, 1)
	tx := cmd.Append(h.Append(nil))
	if isMember && r.Admits(node, 0, tx) || r.Judge(node, followerNonce, tx) == replica.Due {
		r.orderAs(node, h, cmd)
	}
}

// orderAs applies a transaction in an event of its own.
func (r *restarts) orderAs(node int, h command.Header, cmd command.Command) {
	if *restartSeed >= 0 {
		fields, _ := json.Marshal(cmd)
		fmt.Printf("%d at %d, level %d, node %d: %T%.600s\n", r.Index()+1, r.now, r.Level(), node, cmd, fields)
	}

	from := replica.Origin{Node: node, Carrier: node}
	if follower.Is(node) {
		from.Carrier = 0
	}
	r.beginEvent()

	encoded := cmd.Append(nil)
	res := r.applyEncoded(from, append(h.Append(nil), encoded...), cmd)
	if res.Outcome == effect.Applied {
		r.totals.addCommand(cmd, encoded[0])
	}
	r.count()
	r.keepHistory(res)

	if next := r.Poll().Decided; next != nil {
		r.members = next
		r.SetMembers(next)
		r.twin.SetMembers(next)
		r.order(0, &command.Tick{}) // a new member has no header before this
	}
}

func (r *restarts) beginEvent() {
	r.Enter(event.ID{})
	r.twin.Enter(event.ID{})
}

func (r *restarts) count() {
	r.totals.ordered++
	if r.Level() == level.Highest {
		r.totals.atHighest++
	}
	if r.Index()%r.every == 0 {
		r.countLoad()
	}
}

func (r *restarts) countLoad() {
	r.totals.loads++
	r.totals.state.add(r.Machine)
}

// load loads the twin out of turn.
func (r *restarts) load() {
	r.loadAndCompare("a sequence of commands")
	r.countLoad()
}

func (r *restarts) keepHistory(res *effect.Result) {
	for _, e := range res.Effects {
		if e.Kind == effect.Deliver && !e.Message.Expired() {
			r.history = append(r.history, command.Past{
				Position: command.Position{Index: res.Index, Gaps: res.Gaps, Number: e.Number},
				Time:     res.Time,
				ClientID: e.ClientID,
				Message:  e.Message,
			})
		}
	}
}

// resettle moves the state to a new cluster, all of whose members load it.
func (r *restarts) resettle(founders int) {
	r.Resettle(founders)
	r.twin.Resettle(founders)
	r.founders = founders
	r.members = firstTestbedMembers(founders)

	r.reloadAndCompareHashes("Resettle")
	r.Machine = r.twin
	r.reload()
}
