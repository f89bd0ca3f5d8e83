package history

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/gossip/rpc"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/util/pace"
)

const (
	// gapWait is how long readers wait for missing entries while a member that might have them does
	// not answer.
	gapWait = 20 * time.Second
	// retryUnavailable is the pause before the members are asked again for entries that none of
	// them could supply.
	retryUnavailable = 15 * time.Second

	// While the node lags, each fetch is followed by a pause of sharedPause times its duration. Parts
	// then grow only until one takes sharedPartTime.
	sharedPause    = 3
	sharedPartTime = 250 * time.Millisecond

	// readerPatience is how long readers wait for a node that needs its link. They then get the least
	// part anyway, since a load that adapts to the link can keep the node behind for ever.
	readerPatience = 10 * time.Second
)

// Filler fetches the segments that a Store lacks from the other members, and answers their
// requests. It also asks the members that were removed last, since they may be the only ones that
// have a part. A follower fetches in the same way, but nobody asks it.
//
// A gap, a range of missing indexes, is filled from its newest index backwards. This node already
// knows the Merkle tree's edge (the hashes along its right side) after the gap. If hashing a
// fetched segment results in that edge, the segment's entries and the edge before it are correct.
// That earlier edge is then used to verify the next older segment.
type Filler struct {
	store     *Store
	members   *rpc.Members
	do        func(func(*replica.Machine)) error
	question  *rpc.Question[segmentRequest, segmentAnswer]
	lend      *rpc.Question[loanRequest, loan]
	holdings  *rpc.Question[holdingsRequest, Holdings]
	source    int               // the member that is asked first, because it sent the last valid segment
	limit     int               // how many bytes to ask for at a time
	slowUntil map[int]time.Time // by member: until when the others are asked first
	starved   time.Duration     // how long readers have waited for the link since the last fetch

	backlogsNoted time.Time // when noteBacklogs last looked
}

// NewFiller returns the Filler of a store. The argument leavers returns the numbers under which the
// members that were removed last can be asked. The argument do must run a function on the goroutine
// that applies transactions.
func NewFiller(s *Store, members *rpc.Members, leavers func() []int, do func(func(*replica.Machine)) error) *Filler {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leavers = leavers

	f := &Filler{
		store: s, members: members, do: do, question: rpc.DefineLong(members, "segment", s.serve).ForFollowers(),
		source: -1, limit: leastPart, slowUntil: map[int]time.Time{},
		lend: rpc.DefineLong(members, "entries", s.lend).ForFollowers(),
	}
	f.holdings = f.defineHoldings()
	s.filler.Store(f)
	return f
}

// wants reports whether the store would keep an index if it had it. The caller holds mu.
func (s *Store) wants(index uint64) bool {
	held := s.held.Load()
	return index > s.floor && (s.Keeps() || held > 0 && index >= held)
}

// fetching reports whether the Filler may still fetch a missing index, so that readers should wait
// for it. The caller holds mu.
func (s *Store) fetching(index uint64) bool {
	i := s.search(index)
	return s.leavers != nil && s.wants(index) && i < len(s.segments) && !s.segments[i].unavailable
}

// gaps yields the gaps that the store would keep, newest first, each with the segment after it. The
// caller holds mu.
func (s *Store) gaps(yield func(Range, *segment) bool) {
	for i, g := range slices.Backward(s.segments) {
		gap := Range{1, g.first - 1}
		if i > 0 {
			gap.First = s.segments[i-1].last + 1
		}
		if s.resumed && gap.First <= gap.Last && s.wants(gap.Last) && !yield(gap, g) {
			return
		}
	}
}

// sources changes when a member is removed, and again when it offers its history. It may have what
// nobody had so far. The caller holds mu.
func (s *Store) sources() []int { return slices.Concat(s.leavers(), s.offers) }

// Fetching reports whether this node lacks the index or a later one, and may still get it from
// another node.
func (s *Store) Fetching(from uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for gap, above := range s.gaps {
		if gap.Last >= from && s.mayGet(above) {
			return true
		}
	}
	return false
}

// mayGet reports whether the Filler has not given up the gap before a segment. The caller holds mu.
func (s *Store) mayGet(above *segment) bool {
	return s.leavers != nil && (!above.unavailable || !slices.Equal(s.sources(), s.tried))
}

// HandOver makes the segments on disk available without Resume. They may be of another stream, but
// members verify what they fetch.
func (s *Store) HandOver() { s.leaving.Store(true) }

// TakeOver records that a removed member waits to hand its history over, and reports whether this
// node has all that it can get.
func (s *Store) TakeOver(leaver int) (done bool) {
	s.mu.Lock()
	if !slices.Contains(s.offers, leaver) {
		s.offers = append(s.offers, leaver)
	}
	resumed := s.resumed
	s.mu.Unlock()
	return resumed && !s.Fetching(1)
}

// awaits reports whether a gap waits for a removed member that does not answer. Most of them have
// stopped for good, so it waits only if this one has offered its history since this node started,
// or if a bridge would lose messages.
func (s *Store) awaits(leaver int, gap Range) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	held := s.held.Load()
	return held > 0 && held <= gap.Last || slices.Contains(s.offers, leaver)
}

// nextGap returns the most urgent gap that is due to be fetched, the segment after the gap, and a
// snapshot of that segment. The segments are nil if there is no such gap.
func (s *Store) nextGap() (gap Range, above, snapshot *segment) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now := s.sources(); !slices.Equal(now, s.tried) {
		for _, g := range s.gaps {
			g.unavailable = false
			g.stuck = false
			g.firstFailure = time.Time{}
			g.retry = time.Time{}
		}
		s.tried = now
	}

	// Of gaps with the same turn, the newest wins.
	for candidate, g := range s.gaps {
		if time.Now().After(g.retry) && (above == nil || s.turnOf(candidate, g) < s.turnOf(gap, above)) {
			gap, above = candidate, g
		}
	}
	if above == nil {
		return Range{}, nil, nil
	}
	return gap, above, new(*above)
}

// YieldTo makes gaps wait while needsLink reports that the node needs its link to catch up. Its
// argument says whether a reader waits for a gap. Such a reader gets a share of the link's time.
func (s *Store) YieldTo(needsLink func(readerWaits bool) bool) { s.needsLink.Store(&needsLink) }

func (s *Store) yields(readerWaits bool) bool {
	needsLink := s.needsLink.Load()
	return needsLink != nil && (*needsLink)(readerWaits)
}

// Run fills gaps until ctx is done.
func (f *Filler) Run(ctx context.Context) {
	for ctx.Err() == nil {
		gap, above, snapshot := f.store.nextGap()
		if above == nil || !f.takeTurn() {
			pace.Sleep(ctx, pace.Next(tick))
			continue
		}

		if !snapshot.unavailable {
			f.noteBacklogs()
		}

		began := time.Now()
		if err := f.fill(ctx, gap, snapshot); err != nil && ctx.Err() == nil {
			f.store.postpone(gap, above, err)
		}
		if f.store.yields(false) {
			f.shareLink(ctx, time.Since(began))
		}
	}
}

// takeTurn reports whether a fetch may begin. If not, the caller asks again after a tick.
func (f *Filler) takeTurn() bool {
	readerWaits := f.store.gapReaders.Load() > 0
	switch {
	case !f.store.yields(readerWaits):
	case !readerWaits:
		return false
	case f.starved < readerPatience:
		f.starved += tick
		return false
	default:
		f.limit = leastPart
	}

	f.starved = 0
	return true
}

// shareLink lets a lagging node make up for the time that a fetch took, and keeps the next one short.
func (f *Filler) shareLink(ctx context.Context, took time.Duration) {
	if took > sharedPartTime {
		f.limit = leastPart
	}
	pace.Sleep(ctx, sharedPause*min(took, partTime))
}

var errNobody = errors.New("no member has the entries")

// postpone records a failed attempt to fill the gap before a segment, and sets the time of the
// next attempt.
func (s *Store) postpone(gap Range, g *segment, err error) {
	s.mu.Lock()
	was, now := g.unavailable, time.Now()
	if g.firstFailure.IsZero() {
		g.firstFailure = now
	}
	unavailable := was || errors.Is(err, errNobody) || now.Sub(g.firstFailure) > gapWait
	g.unavailable, g.retry = unavailable, now.Add(tick/2)
	g.stuck = errors.Is(err, errNobody)
	if unavailable {
		g.retry = now.Add(retryUnavailable)
	}
	s.notify()
	s.mu.Unlock()
	if unavailable && !was && gap.First > 1 {
		s.cfg.Log.Warn("cannot fill a gap in the history",
			zap.Uint64("first", gap.First), zap.Uint64("last", gap.Last), zap.Error(err))
	}
}

// fill fetches the newest segment of a gap. The argument above is the segment that follows the gap.
func (f *Filler) fill(ctx context.Context, gap Range, above *segment) error {
	if err := f.store.read(above); err != nil {
		_, _ = f.store.load(above.first) // called only for its side effect: load removes the segment if it is damaged
		return err
	}
	edge, err := above.tree(above.first, nil)
	if err != nil {
		return err
	}
	failure, offered := errNobody, answers{gap: gap, edge: edge, enough: (len(f.members.Numbers())-1)/3 + 1}
	peers := f.peers()
	for i, member := range append(peers, f.store.leavers()...) {
		confirmations, left := &offered, i >= len(peers)
		if left { // it is not among the f+1 who vouch for what cannot be proven
			confirmations = &answers{gap: gap, edge: edge, enough: math.MaxInt}
		}
		p, err := f.ask(ctx, member, gap)
		if err != nil && (!left || len(offered.partial) < offered.enough && f.store.awaits(member, gap)) {
			failure = err
		}
		if err != nil || p.First == 0 {
			continue
		}
		switch g, err := f.check(confirmations, &p); {
		case g != nil:
			f.source = member
			return f.store.addFetched(g)
		case err != nil:
			f.store.count(&f.store.counts.Refused, 1)
			if above.firstFailure.IsZero() && !errors.Is(err, errWithheld) {
				f.store.cfg.Log.Warn("history from a member is refused",
					zap.Int("member", member), zap.Uint64("last", gap.Last), zap.Error(err))
			}
		}
	}
	if len(offered.partial) == 0 || !errors.Is(failure, errNobody) {
		return failure
	}
	if g := offered.bestPartial(); g != nil {
		return f.store.addFetched(g)
	}
	return fmt.Errorf("%w with the payloads that this node keeps", errNobody)
}

func (s *Store) addFetched(g *segment) error {
	edge, err := g.tree(g.first, nil)
	if err != nil {
		return err
	}
	g.dateByFirst()
	s.disk.Lock()
	defer s.disk.Unlock()
	s.dropIfOtherStream(g.first, edge)
	s.mu.Lock()
	s.insert(g)
	s.counts.Fetched += g.last - g.first + 1
	s.unsaved = slices.Insert(s.unsaved, 0, g)
	if s.erasures.Load() { // an erasure may have arrived since the segment was checked
		s.erasing = append(s.erasing, g.first)
	}
	s.mu.Unlock()
	s.trim()
	if !s.save(g) {
		s.drop(g)
		return errors.New("cannot write the fetched entries")
	}
	return nil
}
