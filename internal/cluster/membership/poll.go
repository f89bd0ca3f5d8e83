package membership

import (
	"crypto/ecdsa"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/container"
)

// ReadyFor is how long a joining member counts as ready, in ns. The period starts at the consensus
// time up to which that member has applied the stream, so a member that lags behind or has stopped
// does not count as ready.
const ReadyFor = int64(10 * time.Second)

// Poll is the vote on the next list: the approvals of present members, and the readiness of joining
// ones. Times are consensus times in ns. A Poll is immutable: its methods return the updated poll,
// or nil if they reject their input. The zero value is empty.
type Poll struct {
	Approvals []Approval // sorted by member; at most one for each member
	Ready     []Ready    // in the order of arrival
	Decided   *List      // nil until a list is decided; the poll accepts nothing after that
	Leaving   []int      // the numbers of the members whose keys are not in Decided
}

// Approval says that a member's operator approves a list.
type Approval struct {
	Member int // member number
	List   *List
	Until  int64

	// Digest of List; cached, so that a faulty member cannot force each transaction to hash a
	// long list.
	digest event.Domain
}

// Ready says that a joining member has fetched the state and keeps up with the hashgraph.
type Ready struct {
	Member int          // the member's number in the proposed list
	List   event.Domain // digest of the proposed list
	Until  int64
}

// Approve replaces a member's approval. If a.List is nil, the member's approval is withdrawn.
func (p *Poll) Approve(present *List, a Approval, now int64) *Poll {
	if p.Decided != nil || a.List != nil && (a.Until <= now || a.List.Follows(present) != nil) {
		return nil
	}
	next := p.At(now)
	next.Approvals = slices.DeleteFunc(next.Approvals, func(old Approval) bool { return old.Member == a.Member })
	if a.List == nil {
		return next.At(now)
	}
	a.digest = a.List.Digest()
	next.Approvals = append(next.Approvals, a)
	slices.SortFunc(next.Approvals, func(a, b Approval) int { return a.Member - b.Member })
	return next.At(now).decide(present, a.List)
}

// SignReady returns a joining member's signed statement that it has applied the stream up to the
// given consensus time.
func SignReady(l *List, key *ecdsa.PrivateKey, reached int64) (*event.LevelPromise, error) {
	w := &event.LevelPromise{Creator: l.Members[l.Find(&key.PublicKey)].Number, Time: reached}
	return w, w.Sign(key, l.Digest())
}

// Confirm records a statement from SignReady for the approved list with that digest.
func (p *Poll) Confirm(present *List, digest event.Domain, w *event.LevelPromise, now int64) *Poll {
	next := p.At(now)
	l := next.approved(digest)
	if l == nil || w.Time > now || now-w.Time >= ReadyFor {
		return nil
	}
	r := Ready{Member: w.Creator, List: digest, Until: w.Time + ReadyFor}
	old := slices.IndexFunc(next.Ready, func(old Ready) bool { return old.Member == r.Member && old.List == digest })
	if old >= 0 {
		if next.Ready[old].Until >= r.Until {
			return nil
		}
		next.Ready = slices.Delete(next.Ready, old, old+1)
	}
	slot := l.Slot(w.Creator)
	if slot < 0 || present.Find(l.Members[slot].Key) >= 0 || !w.Verify(l.Members[slot].Key, digest) {
		return nil
	}
	next.Ready = append(next.Ready, r)
	return next.decide(present, l)
}

// At returns the poll without the approvals and statements that have expired by that time.
func (p *Poll) At(now int64) *Poll {
	next := *p
	next.Approvals = slices.DeleteFunc(slices.Clone(p.Approvals), func(a Approval) bool { return a.Until <= now })
	approved := map[event.Domain]bool{}
	for _, a := range next.Approvals {
		approved[a.digest] = true
	}
	next.Ready = slices.DeleteFunc(slices.Clone(p.Ready), func(r Ready) bool {
		return r.Until <= now || !approved[r.List]
	})
	return &next
}

// approved returns the list with that digest if a member has approved it, or nil.
func (p *Poll) approved(digest event.Domain) *List {
	return container.Find(p.Approvals, func(a Approval) bool { return a.digest == digest }).List
}

// decide decides on l if a supermajority of the present list has approved it, and a supermajority
// of l's own members has approved it or is ready.
func (p *Poll) decide(present, l *List) *Poll {
	t, leaving := p.tally(l), Numbers(present.Without(l))
	able := len(t.Ready) + len(except(t.Approved, leaving))
	if len(t.Approved) < present.Size().Quorum() || able < l.Size().Quorum() {
		return p
	}
	return &Poll{Decided: l, Leaving: leaving}
}

// Tally counts the support for a list in a poll.
type Tally struct {
	List     *List
	Approved []int // numbers in the present list, ascending
	Ready    []int // numbers of joining members in List, ascending
}

func (p *Poll) tally(l *List) Tally {
	t, digest := Tally{List: l}, l.Digest()
	for _, a := range p.Approvals {
		if a.digest == digest {
			t.Approved = append(t.Approved, a.Member)
		}
	}
	for _, r := range p.Ready {
		if r.List == digest {
			t.Ready = append(t.Ready, r.Member)
		}
	}
	slices.Sort(t.Ready)
	return t
}

// Tallies returns a Tally for each approved list.
func (p *Poll) Tallies() (all []Tally) {
	for _, a := range p.Approvals {
		if !slices.ContainsFunc(all, func(t Tally) bool { return slices.Contains(t.Approved, a.Member) }) {
			all = append(all, p.tally(a.List))
		}
	}
	return all
}

// Admitted returns the lists whose joining members may read the state and the graph from this
// member, whose number is self. If a list is decided, it returns only that list. Otherwise it
// returns each list that this member has approved, or that has more approvals than there can be
// faulty members.
func (p *Poll) Admitted(present *List, self int) (lists []*List) {
	if p.Decided != nil {
		return []*List{p.Decided}
	}
	for _, t := range p.Tallies() {
		if len(t.Approved) > present.Size().Faulty() || slices.Contains(t.Approved, self) {
			lists = append(lists, t.List)
		}
	}
	return lists
}
