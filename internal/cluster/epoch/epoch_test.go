package epoch

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// first is the domain of epoch 0.
var first = event.Domain{'f'}

// cluster are members that tell each other how they stand, now and then, and catch up with
// the furthest.
type cluster struct {
	t       *testing.T
	rng     *mathrand.Rand
	keys    []*ecdsa.PrivateKey
	public  []*ecdsa.PublicKey
	notes   []Notes // on their disks
	members []*Recovery
	me      []Self
	down    []bool
	links   []*Link
	began   int // times that somebody who had forgotten something might make events
	now     int64
}

func newCluster(t *testing.T, size int, seed uint64) *cluster {
	t.Helper()
	c := &cluster{
		t: t, rng: mathrand.New(mathrand.NewPCG(seed, 1)), notes: make([]Notes, size), members: make([]*Recovery, size),
		me: make([]Self, size), down: make([]bool, size), links: make([]*Link, size), now: 1,
	}
	for i := range size {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		c.keys, c.public = append(c.keys, key), append(c.public, &key.PublicKey)
		c.come(i, 5+uint64(c.rng.IntN(5)))
		c.start(i)
	}
	return c
}

// come brings a member to the end of a round.
func (c *cluster) come(member int, round uint64) {
	c.me[member].Round, c.me[member].State = round, [32]byte{byte(round)}
}

// start makes a member's process, which has nothing but its notes.
func (c *cluster) start(member int) {
	var random [16]byte
	for i := range random {
		random[i] = byte(c.rng.Uint32())
	}
	c.members[member] = New(member, len(c.members), first, c.notes[member].Sealed, random)
	for other := range c.members {
		if other != member && !c.down[other] {
			c.members[member].Connected(other, c.now)
			if c.members[other] != nil {
				c.members[other].Disconnected(member)
				c.members[other].Connected(member, c.now)
			}
		}
	}
}

func (c *cluster) stop(member int) {
	c.down[member] = true
	for other := range c.members {
		if other != member {
			c.members[other].Disconnected(member)
		}
	}
}

// turn lets a member say how it reports to some of the others. One that has a link has left the
// epoch, and hands that out.
func (c *cluster) turn(member int) {
	a := c.members[member]
	if l := c.links[member]; l != nil {
		if other := c.rng.IntN(len(c.links)); c.links[other] == nil && !c.down[other] {
			c.links[other] = l
		}
		return
	}
	s := a.Report(c.me[member], c.now)
	c.notes[member].Sealed = c.notes[member].Sealed || s.Sealed()
	if err := s.Sign(c.keys[member], first); err != nil {
		c.t.Fatal(err)
	}
	if c.links[member] = a.Link(&s); c.links[member] != nil { // it starts again
		for other := range c.members {
			if other != member {
				c.members[other].Disconnected(member)
			}
		}
		return
	}
	if c.me[member].Forgotten && a.MayBegin(c.now) {
		c.began++
	}
	for other := range c.members {
		if other == member || c.down[other] || c.rng.IntN(4) == 0 {
			continue
		}
		c.members[other].Record(&s, c.now)
		if !c.members[other].own.Sealed() && c.me[other].Round < c.me[member].Round {
			c.come(other, c.me[other].Round+1)
		}
	}
}

// run lets time pass.
func (c *cluster) run(d time.Duration) {
	for end := c.now + int64(d); c.now < end; c.now += int64(50 * time.Millisecond) {
		if member := c.rng.IntN(len(c.members)); !c.down[member] {
			c.turn(member)
		}
	}
}

func (c *cluster) forget(count int) {
	for i := range count {
		c.me[i].Forgotten, c.notes[i].Forgotten = true, true
	}
}

// linked returns the domain of the next epoch, on which all that are up agree; ok is false if there
// is none.
func (c *cluster) linked() (domain event.Domain, ok bool) {
	for i, l := range c.links {
		if c.down[i] {
			continue
		}
		if l == nil {
			return domain, false
		}
		n, err := (&Notes{}).Follow([]Link{*l}, c.public, first)
		if err != nil {
			c.t.Fatalf("member %d has a link that does not verify: %v", i, err)
		}
		next := n.Domain(first)
		if ok && next != domain {
			c.t.Fatalf("member %d goes on elsewhere", i)
		}
		domain, ok = next, true
	}
	return domain, ok
}

func TestEpochContinuesIfFewMembersForgot(t *testing.T) {
	for _, size := range []int{2, 3, 4, 7} {
		c := newCluster(t, size, 1)
		c.forget(max(1, (size-1)/3))
		c.run(10 * time.Second)
		if c.began == 0 {
			t.Errorf("of %d members, none that had forgotten something may make events", size)
		}
		for i, a := range c.members {
			if !a.MayBegin(c.now) || a.own.Waits {
				t.Errorf("of %d members, number %d may not make events: %+v", size, i, a.own)
			}
		}
	}
}

// TestCutOffMemberDoesNotBegin: others may have forgotten something, too, and cannot say so.
func TestCutOffMemberDoesNotBegin(t *testing.T) {
	a := New(0, 4, first, false, [16]byte{})
	a.Connected(1, 1)
	a.Disconnected(1)
	if a.Report(Self{Forgotten: true, Round: 5}, 1); a.MayBegin(1) {
		t.Error("it may make events, and hears nobody")
	}
}

// TestEpochEndsIfManyMembersForgot with restarts at any time: no member makes events, and all begin
// anew from the furthest.
func TestEpochEndsIfManyMembersForgot(t *testing.T) {
	for seed := range uint64(60) {
		size := []int{1, 2, 3, 4, 5, 7}[seed%6]
		t.Run(fmt.Sprintf("%d members, seed %d", size, seed), func(t *testing.T) {
			c := newCluster(t, size, seed)
			furthest := slices.MaxFunc(c.me, func(a, b Self) int { return int(a.Round) - int(b.Round) })
			c.forget((size-1)/3 + 1)
			if size < 4 {
				c.forget(size)
			}
			c.run(time.Second) // they meet
			for range 3 {
				c.run(time.Duration(c.rng.IntN(5000)) * time.Millisecond)
				member := c.rng.IntN(size)
				c.stop(member)
				c.run(time.Duration(c.rng.IntN(8000)) * time.Millisecond)
				c.down[member] = false
				c.start(member)
			}
			c.run(20 * time.Second)
			if _, ok := c.linked(); !ok {
				t.Fatalf("no link after %v: %+v", time.Duration(c.now), c.members)
			}
			if c.began > 0 {
				t.Errorf("members who had forgotten some might make events, %d times", c.began)
			}
			for i := range c.members {
				if c.links[i].State() != furthest.State {
					t.Errorf("member %d goes on from another state than the furthest", i)
				}
			}
		})
	}
}

func TestAbsentMemberIsAwaitedUntilAllGiveItUp(t *testing.T) {
	c := newCluster(t, 4, 3)
	c.forget(2)
	c.stop(3)
	c.run(time.Minute)
	if _, ok := c.linked(); ok {
		t.Fatal("three members have ended the epoch without the fourth")
	}
	if got := c.members[0].Awaited(c.now); !slices.Equal(got, []int{3}) {
		t.Errorf("member 0 waits for %v", got)
	}
	c.members[0].GiveUp([]int{3})
	c.members[1].GiveUp([]int{3})
	c.run(time.Minute)
	if _, ok := c.linked(); ok {
		t.Fatal("member 2, whose operator has given up nobody, has")
	}
	c.members[2].GiveUp([]int{3})
	c.run(time.Minute)
	if _, ok := c.linked(); !ok {
		t.Fatal("no link though all who are there have given up the fourth")
	}
}

func TestReturningMemberIsAwaitedAgain(t *testing.T) {
	c := newCluster(t, 4, 4)
	c.forget(2)
	c.stop(3)
	c.run(10 * time.Second)
	c.members[0].GiveUp([]int{3})
	c.members[1].GiveUp([]int{3})
	c.down[3] = false
	c.start(3)
	c.come(3, 60)
	c.run(30 * time.Second)
	if _, ok := c.linked(); !ok || c.links[0].State() != [32]byte{60} {
		t.Fatalf("they do not go on with the member that came back: %+v", c.links[0])
	}
}

// TestOldProgramsKeepTheEpoch: they would go on in it, so the others have to.
func TestOldProgramsKeepTheEpoch(t *testing.T) {
	c := newCluster(t, 4, 6)
	c.forget(3)
	for i, a := range c.members {
		if i != 3 {
			a.MarkOld(3)
		}
	}
	c.down[3] = true
	c.run(10 * time.Second)
	for i, a := range c.members[:3] {
		if !a.MayBegin(c.now) {
			t.Errorf("member %d waits for one that never will", i)
		}
	}
}

// TestLateMemberHasTheNewestState: a member comes back with the newest copy when the others
// have sealed.
func TestLateMemberHasTheNewestState(t *testing.T) {
	c := newCluster(t, 4, 5)
	c.forget(3)
	c.stop(3)
	c.run(10 * time.Second)
	c.come(3, 50)
	c.down[3] = false
	c.start(3)
	c.run(30 * time.Second)
	if _, ok := c.linked(); !ok || c.links[0].State() != [32]byte{50} {
		t.Fatalf("they do not go on from the newest copy: %+v", c.links[0])
	}
}

func TestLinkNeedsAllSeals(t *testing.T) {
	c := newCluster(t, 4, 7)
	c.forget(4)
	c.run(20 * time.Second)
	if _, ok := c.linked(); !ok {
		t.Fatal("no link")
	}
	good := c.links[2]
	for what, change := range map[string]func(*Link){
		"a seal less":       func(l *Link) { l.Seals = l.Seals[:3] },
		"no seal":           func(l *Link) { l.Seals = nil },
		"the same twice":    func(l *Link) { l.Seals[3] = l.Seals[2] },
		"another state":     func(l *Link) { l.Seals[1].State[0]++ },
		"an unsealed stand": func(l *Link) { l.Seals[1].Next = event.Domain{} },
		"another number":    func(l *Link) { l.Seals[1].Random[0]++ },
		"one given up":      func(l *Link) { l.Seals[0].Without = []int{3}; l.Seals = l.Seals[:3] },
	} {
		bad := &Link{Seals: slices.Clone(good.Seals)}
		if change(bad); bad.Verify(c.public, first) == nil {
			t.Errorf("a link with %s is taken", what)
		}
	}
	if good.Verify(c.public, event.Domain{'g'}) == nil {
		t.Error("a link is taken in another cluster")
	}
	if err := good.Verify(c.public, first); err != nil {
		t.Error(err)
	}
}

// TestAnOldSealIsNoLink: what a member said before its operator gave somebody up makes no link with
// those who are left.
func TestAnOldSealIsNoLink(t *testing.T) {
	c := newCluster(t, 4, 8)
	c.forget(4)
	reports := make([]event.RecoveryReport, 4)
	for ; c.now < int64(5*time.Second); c.now += int64(100 * time.Millisecond) {
		for i, a := range c.members {
			c.come(i, 5)
			reports[i] = a.Report(c.me[i], c.now)
			if err := reports[i].Sign(c.keys[i], first); err != nil {
				t.Fatal(err)
			}
			for other := range c.members {
				if other != i {
					c.members[other].Record(&reports[i], c.now)
				}
			}
		}
	}
	if c.members[0].Link(&reports[0]) == nil {
		t.Fatalf("all have sealed, and there is no link: %+v", reports)
	}
	c.members[0].GiveUp([]int{3})
	if l := c.members[0].Link(&reports[0]); l != nil {
		t.Errorf("there is a link of %d members: %v", len(l.Seals), l.Verify(c.public, first))
	}
}

func TestNotesAreReadAsWritten(t *testing.T) {
	c := newCluster(t, 4, 9)
	c.forget(4)
	c.run(20 * time.Second)
	n := Notes{Links: []Link{*c.links[0], *c.links[0]}, Forgotten: true, Sealed: true}
	b := n.Append(nil)
	if got, err := DecodeNotes(b); err != nil || !reflect.DeepEqual(got, n) {
		t.Errorf("read %+v, %v", got, err)
	}
	if got, err := DecodeNotes(nil); err != nil || !reflect.DeepEqual(got, Notes{}) {
		t.Errorf("no notes are read as %+v, %v", got, err)
	}
	for i := 1; i < len(b); i++ {
		got, err := DecodeNotes(b[:i])
		if err != nil && !errors.Is(err, ErrNotes) || err == nil && len(got.Links) == 2 {
			t.Errorf("%d of %d bytes: %+v, %v", i, len(b), got, err)
		}
	}
	domains := n.Domains(first)
	if len(domains) != 3 || domains[0] != first || domains[1] != c.links[0].Next() {
		t.Errorf("domains %v", domains)
	}
}

// TestMemberThatForgotIsRemembered: too many have forgotten what they signed, also when one of them
// is away or silent for a while.
func TestMemberThatForgotIsRemembered(t *testing.T) {
	c := newCluster(t, 4, 10)
	c.forget(2)
	c.run(2 * time.Second) // they know of each other
	c.stop(1)
	c.run(10 * time.Second)
	c.start(0) // it has not met member 1 since its start, and the others have
	c.run(10 * time.Second)
	c.down[1] = false
	c.start(1)
	c.now += int64(10 * time.Second) // nobody hears anybody
	for i, a := range c.members {
		a.Report(c.me[i], c.now)
		if c.me[i].Forgotten && a.MayBegin(c.now) {
			t.Errorf("after a silence member %d may make events", i)
		}
	}
	c.run(20 * time.Second)
	if c.began > 0 {
		t.Errorf("members who had forgotten some might make events, %d times", c.began)
	}
	if _, ok := c.linked(); !ok {
		t.Errorf("no link: %+v", c.members)
	}
}

// TestSilentMemberIsAskedAgain: it may be in a later epoch and unable to say so yet.
func TestSilentMemberIsAskedAgain(t *testing.T) {
	a := New(0, 4, first, false, [16]byte{})
	a.Connected(1, 1)
	now := int64(time.Minute)
	if !a.Concerned(now) {
		t.Error("member 1 is not asked any more though it has said nothing")
	}
	if a.Record(&event.RecoveryReport{Creator: 1}, 1); a.Concerned(now) {
		t.Error("member 1 is asked though nothing is wrong")
	}
}

func TestNotesKeepTheirBits(t *testing.T) {
	c := newCluster(t, 4, 9)
	c.forget(4)
	c.run(20 * time.Second)
	for bit, want := range []Notes{{Forgotten: true}, {Sealed: true}, {BeganEmpty: true}, {Behind: true}} {
		want.Links = []Link{*c.links[0]} // BeganEmpty needs one
		stored := AppendLinks([]byte{1, 1 << bit}, want.Links)
		got, err := DecodeNotes(stored)
		if err != nil || !reflect.DeepEqual(got, want) || string(want.Append(nil)) != string(stored) {
			t.Errorf("bit %d: read %+v, %v; written %v", bit, got, err, want.Append(nil))
		}
	}
	if _, err := DecodeNotes([]byte{1, 16}); !errors.Is(err, ErrNotes) {
		t.Errorf("an unknown bit: %v", err)
	}
}
