package membership

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"slices"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// cast has keys, and the founding list of the first four.
type cast struct {
	*testing.T
	keys    []*ecdsa.PrivateKey
	present *List
}

func newKeys(t testing.TB) (keys []*ecdsa.PrivateKey, public []*ecdsa.PublicKey) {
	for range 8 {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		if err != nil {
			t.Fatal(err)
		}
		keys, public = append(keys, key), append(public, &key.PublicKey)
	}
	return keys, public
}

func newCast(t *testing.T) *cast {
	keys, public := newKeys(t)
	return &cast{t, keys, Founding(public[:4])}
}

func (c *cast) member(number, key int) Member {
	return Member{number, &c.keys[key].PublicKey, "host:1"}
}

func (c *cast) next(leave []int, join ...Member) *List {
	c.Helper()
	l, err := c.present.Next(leave, join)
	if err != nil {
		c.Fatal(err)
	}
	return l
}

// approve has members approve a list at a time, for a minute.
func (c *cast) approve(p *Poll, l *List, now int64, members ...int) *Poll {
	for _, member := range members {
		p = p.Approve(c.present, Approval{Member: member, List: l, Until: now + 60e9}, now)
	}
	return p
}

func (c *cast) ready(l *List, key int, reached int64) *event.LevelPromise {
	w, err := SignReady(l, c.keys[key], reached)
	if err != nil {
		c.Fatal(err)
	}
	return w
}

func TestNumbers(t *testing.T) {
	c := newCast(t)
	c.present = c.next([]int{1}, c.member(-1, 4), c.member(2, 5))
	got := Numbers(c.present.Members)
	if !slices.Equal(got, []int{0, 2, 3, 4}) || c.present.Find(&c.keys[5].PublicKey) != 1 {
		t.Errorf("a freed number is used at once, or a replacement gets another: %v", got)
	}
	if got := Numbers(c.next(nil, c.member(-1, 6), c.member(-1, 7)).Members); !slices.Equal(got,
		[]int{0, 1, 2, 3, 4, 5}) {
		t.Errorf("a change later: %v", got)
	}
	for why, change := range map[string]struct {
		leave []int
		join  []Member
	}{
		"is not in list 2":      {leave: []int{1}},
		"named twice":           {[]int{0}, []Member{c.member(0, 6)}},
		"needs at least one":    {leave: []int{0, 2, 3, 4}},
		"must stay":             {[]int{0, 2, 3, 4}, []Member{c.member(-1, 6)}},
		"key of another member": {join: []Member{c.member(-1, 0)}},
		"key of member 0":       {[]int{0}, []Member{c.member(-1, 0)}},
		"the same members":      {join: []Member{c.member(0, 0)}},
	} {
		if _, err := c.present.Next(change.leave, change.join); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("want %q, got %v", why, err)
		}
	}
}

func TestApprovals(t *testing.T) {
	c := newCast(t)
	l, rival := c.next(nil, c.member(3, 4)), c.next([]int{0})
	two := c.approve(&Poll{}, l, 1, 0, 1)
	for what, p := range map[string]*Poll{
		"the same member again":       c.approve(two, l, 2, 1),
		"another list":                c.approve(two, rival, 2, 2, 3),
		"after two have lapsed":       c.approve(two, l, 1+60e9, 2),
		"after one was withdrawn":     c.approve(c.approve(two, nil, 2, 1), l, 3, 2),
		"after one has changed sides": c.approve(c.approve(two, rival, 2, 1), l, 3, 2),
		"the member that is replaced": c.approve(two, l, 2, 3),
	} {
		if p.Decided != nil {
			t.Errorf("%s decides", what)
		}
	}
	p := c.approve(two, l, 2, 2)
	if p.Decided != l || !slices.Equal(p.Leaving, []int{3}) ||
		c.approve(p, rival, 3, 3) != nil || c.approve(p, nil, 3, 0) != nil {
		t.Errorf("three approvals are not final: %+v", p)
	}
	if c.approve(two, &List{Number: 3, Members: l.Members}, 2, 2) != nil {
		t.Error("a list of another number is approved")
	}
	one := c.approve(&Poll{}, l, 1, 0)
	if len(one.Admitted(c.present, 0)) != 1 || len(one.Admitted(c.present, 1)) != 0 ||
		len(two.Admitted(c.present, 3)) != 1 {
		t.Error("newcomers must be let in by the own word or by more than f others")
	}
}

func TestNewcomersMustBeReady(t *testing.T) {
	c := newCast(t)
	l := c.next(nil, c.member(-1, 4), c.member(-1, 5), c.member(-1, 6))
	const now = 100e9
	p := c.approve(&Poll{}, l, now, 0, 1, 2).Confirm(c.present, l.Digest(), c.ready(l, 4, now), now)
	forged := c.ready(l, 4, now)
	forged.Creator = 5
	for what, w := range map[string]*event.LevelPromise{
		"again":              c.ready(l, 4, now),
		"of one that lags":   c.ready(l, 5, now-ReadyFor),
		"of the future":      c.ready(l, 5, now+1),
		"of a member":        c.ready(l, 0, now),
		"with another's key": forged,
		"for another list":   c.ready(c.next(nil, c.member(-1, 4), c.member(-1, 5)), 5, now),
	} {
		if p.Confirm(c.present, l.Digest(), w, now) != nil {
			t.Errorf("a word %s counts", what)
		}
	}
	for at, want := range map[int64]*List{now + ReadyFor - 1: l, now + ReadyFor: nil} {
		if got := p.Confirm(c.present, l.Digest(), c.ready(l, 5, at), at).Decided; got != want {
			t.Errorf("a second newcomer %d ns later: decided %v", at-now, got)
		}
	}
}

func TestWhatAChangeProves(t *testing.T) {
	c, domain := newCast(t), event.Domain{1}
	whole := End(domain, c.next([]int{3}), 64, [32]byte{2})
	for place := range 3 {
		v := event.Vote{Creator: place, Round: whole.Round, Digest: whole.Next}
		if err := v.Sign(c.keys[place], domain); err != nil {
			t.Fatal(err)
		}
		whole.Votes = append(whole.Votes, v)
	}
	proves := func(b []byte) bool {
		change, rest, err := DecodeChange(b)
		return err == nil && len(rest) == 0 && change.Proves(c.present, domain)
	}
	b := whole.Append(nil)
	if !proves(b) || whole.Proves(c.present, event.Domain{}) {
		t.Fatal("it must hold in its graph, and in no other")
	}
	for i := range b {
		if b[i] ^= 1; proves(b) {
			t.Errorf("byte %d does not matter", i)
		}
		b[i] ^= 1
	}
	v := whole.Votes
	for _, whole.Votes = range [][]event.Vote{v[:2], {v[0], v[1], v[1]}} {
		if proves(whole.Append(nil)) {
			t.Error("two of four are enough")
		}
	}
}

// FuzzDecode: what is decoded has just that encoding.
func FuzzDecode(f *testing.F) {
	_, public := newKeys(f)
	l := Founding(public[:2])
	f.Add((&Poll{Decided: l, Leaving: []int{3}}).Append(nil))
	f.Add((&Poll{
		Approvals: []Approval{{Member: 1, List: l, Until: 5}}, Ready: []Ready{{Member: 2, Until: 7}},
	}).Append(nil))
	f.Add((&Change{List: l, Votes: make([]event.Vote, 2)}).Append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		if p, rest, err := DecodePoll(b); err == nil && !bytes.Equal(append(p.Append(nil), rest...), b) {
			t.Errorf("poll %+v", p)
		}
		if c, rest, err := DecodeChange(b); err == nil && !bytes.Equal(append(c.Append(nil), rest...), b) {
			t.Errorf("change %+v", c)
		}
	})
}
