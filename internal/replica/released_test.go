package replica_test

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"testing"

	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/test/kit/level1"
)

// releasedStream is the input of one machine. testdata/released/README.md says where it is from.
type releasedStream struct {
	Name    string
	Members int
	Limits  json.RawMessage // those that differ from limit.Defaults
	Steps   []releasedStep

	SlowReview bool // new rules of trust reach one session in each transaction
	NoReloads  bool // the stream has a price that level 9 computes differently after a load
}

// releasedStep is one call of the machine: a transaction, unless one of the last four fields
// is set.
type releasedStep struct {
	Pause int64 // ns since the previous transaction
	Node  int
	Bytes []byte

	// Of a follower's transaction; see replica.Origin.
	Carrier int
	First   bool

	Nonce    []byte // of the batch with which the transaction is only judged
	Raise    int    // the new level
	Resettle int    // the number of members after a restore
	List     []byte // the new list of members
}

// releasedResult is what a machine made of a stream. The chain is a hash over the digest of each
// transaction's effects and over the hash of the state at each flush. From level 8 on, it also
// covers the prices and verdicts, which decide whether a transaction is applied. From release 0.5.0
// on, it covers the bytes that count towards the memory bound.
type releasedResult struct {
	Steps []byte // the first byte of the chain after each step, to find where a difference begins
	Chain []byte // at the end
	Hash  []byte // of the state at the end
}

const (
	releasedFlush   = 8 // steps between two flushes
	releasedReloads = 5 // about so many in a stream
)

// The machine does at levels 6 to 10 what their releases did, also when it is loaded from its
// records on the way. A difference here would split a cluster in which both programs run.
func TestReleasedLevels(t *testing.T) {
	if testing.Short() {
		t.Skip("left to make test-system")
	}
	for highest, release := range map[int]struct{ commit, streams string }{
		6:  {"0058777", "streams"},
		7:  {"f535a69e", "streams"},
		8:  {"09855c91", "streams8"},
		9:  {"a220b1eb", "streams9"},
		10: {"c55dd9ee", "streams10"},
	} {
		t.Run(fmt.Sprint("level", highest), func(t *testing.T) {
			streams := level1.Load[[]releasedStream](t, releasedFile(release.streams), nil)
			want := level1.LoadOf(t, release.commit, releasedFile(release.commit), func() (all []releasedResult) {
				for _, s := range streams {
					all = append(all, s.run(t, highest, false))
				}
				return all
			})

			for i, s := range streams {
				for _, reload := range []bool{false, true} {
					if what := s.difference(s.run(t, highest, reload), want[i]); what != "" {
						t.Fatalf("stream %d (%s), reloading %t: %s", i, s.Name, reload, what)
					}
				}
			}
		})
	}
}

func releasedFile(name string) string { return "testdata/released/" + name + ".json.gz" }

// difference says where two results of the stream begin to differ. It is empty if they are equal.
func (s releasedStream) difference(got, want releasedResult) string {
	for i, step := range s.Steps {
		if got.Steps[i] == want.Steps[i] {
			continue
		}
		what := "the effects differ"
		if s.flushesAfter(i) {
			what = fmt.Sprintf("the effects differ, or what the last %d steps did to the state", releasedFlush)
		}
		return fmt.Sprintf("step %d, %.200q of node %d: %s", i, step.Bytes, step.Node, what)
	}

	if !bytes.Equal(got.Chain, want.Chain) || !bytes.Equal(got.Hash, want.Hash) {
		return "the last effects or the last state differ"
	}
	return ""
}

func (s releasedStream) flushesAfter(step int) bool {
	return (step+1)%releasedFlush == 0 || step == len(s.Steps)-1 || s.Steps[step].Resettle > 0
}

// run feeds the stream to a new machine that rises no higher than the given level.
func (s releasedStream) run(t *testing.T, highest int, reload bool) (result releasedResult) {
	r := releasedRun{t: t, highest: highest, members: s.Members, limits: limit.Defaults, disk: records{}}
	r.slowReview = s.SlowReview
	r.must(json.Unmarshal(s.Limits, &r.limits))
	r.use(replica.New(r.members, r.limits))

	reloadAt := 0
	for i, step := range s.Steps {
		r.do(step)
		if s.flushesAfter(i) {
			result.Hash = r.flush()
			if reload && !s.NoReloads && i >= reloadAt {
				r.reload()
				reloadAt = i + len(s.Steps)/releasedReloads
			}
		}
		result.Steps = append(result.Steps, r.chain[0])
	}

	result.Chain = r.chain[:]
	return result
}

// releasedRun is a machine with what its node would keep for it.
type releasedRun struct {
	t       *testing.T
	highest int
	members int
	limits  limit.Limits
	list    *membership.List
	disk    records
	machine *replica.Machine
	now     int64
	chain   [sha256.Size]byte

	slowReview bool
}

func (r *releasedRun) do(step releasedStep) {
	switch {
	case step.Raise > 0:
		r.machine.Raise(min(step.Raise, r.highest))
	case step.Resettle > 0:
		r.members = step.Resettle
		r.list = nil
		r.machine.Resettle(r.members)
	case step.List != nil:
		list, _, err := membership.DecodeList(step.List)
		r.must(err)
		r.list = list
		r.machine.SetMembers(list)
	case step.Nonce != nil:
		verdict := r.machine.Judge(step.Node, follower.Nonce(step.Nonce), step.Bytes)
		r.link([]byte{byte(verdict)})
	default:
		r.apply(step)
	}
}

func (r *releasedRun) apply(step releasedStep) {
	from := replica.Origin{Node: step.Node, Carrier: step.Node, First: step.First}
	if follower.Is(step.Node) {
		from.Carrier = step.Carrier
	}

	var res effect.Result
	r.now += step.Pause
	r.machine.Enter(event.ID(r.chain))
	r.machine.ApplyFrom(r.now, from, step.Bytes, &res)
	r.link(res.AppendDigest(nil))

	if r.machine.Level() >= level.Budgets {
		admitsMore := r.machine.Admits(from.Carrier, 0, step.Bytes)
		r.link(fmt.Appendf(nil, "%d %t", r.machine.Price(), admitsMore))
	}
	if r.highest >= level.Checks {
		r.link(fmt.Append(nil, r.machine.CountedBytes()))
	}
}

func (r *releasedRun) flush() []byte {
	r.machine.Flush(func(key, value []byte) {
		if value == nil {
			delete(r.disk, string(key))
		} else {
			r.disk[string(key)] = value
		}
	})

	hash := r.machine.Hash()
	r.link(hash[:])
	return hash[:]
}

func (r *releasedRun) reload() {
	loaded, err := replica.Load(r.members, r.limits, r.disk.sorted())
	r.must(err)
	r.use(loaded)
}

func (r *releasedRun) use(m *replica.Machine) {
	r.machine = m
	m.VerifyPromises(func(p *event.LevelPromise) bool { return p.Level <= uint64(r.highest) })
	if r.list != nil {
		m.SetMembers(r.list)
	}
	if r.slowReview {
		m.ReviewSlowly()
	}
}

func (r *releasedRun) link(b []byte) { r.chain = sha256.Sum256(append(r.chain[:], b...)) }

func (r *releasedRun) must(err error) {
	if err != nil {
		r.t.Helper()
		r.t.Fatal(err)
	}
}
