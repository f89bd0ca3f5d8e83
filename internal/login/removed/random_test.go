package removed

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/replica/marks"
	"github.com/foxmq/foxmq/internal/users"
)

var plays = flag.Int("plays", 20, "how many seeds TestRandomEditsGiveNoRemovedUserARight plays")

var names = []string{"door", "meter"}

// memory is what a node last had in force for a user. It is worked out without marks.
type memory struct {
	halls   string
	rate    int
	forgets int
	removed bool
}

// play makes random changes to a testbed.
type play struct {
	*testbed
	*rand.Rand
	liar *node // may be nil

	seen     map[*node]map[string]memory // since the node's last wipe
	ordered  map[*node]map[string]memory // the removals that the replicated state has from a member
	restores []func()
}

func pick[T any](p *play, from ...T) T { return from[p.IntN(len(from))] }

// The operator edits both files, and each reaches each node at any time. Nodes stop, lose their disks and
// their quorum, and are restored. With every other seed, a member lies.
func TestRandomEditsGiveNoRemovedUserARight(t *testing.T) {
	for seed := range uint64(*plays) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			p := &play{testbed: newTestbed(t), Rand: rand.New(rand.NewPCG(seed, 0))}
			p.seen = map[*node]map[string]memory{}
			p.ordered = map[*node]map[string]memory{}
			if seed%2 == 1 {
				p.liar = p.nodes[3]
				p.stop(p.liar)
			}

			for range 6 {
				for range 30 {
					p.step()
				}
				p.converge()
				for _, name := range names {
					p.check(name)
				}
				p.checkRestarts()
			}
		})
	}
}

func (p *play) step() {
	n := pick(p, p.nodes...)
	switch action := p.IntN(40); {
	case action < 9:
		p.edit(pick(p, names...))
	case n == p.liar:
		p.lie(pick(p, names...))
	case action < 16:
		p.copyUsers(n)
	case action < 23:
		p.copyEntries(n)
	case action < 25:
		p.copyUsers(p.nodes...)
	case action < 27:
		p.copyEntries(p.nodes...)
	case action < 30:
		p.stop(n)
	case action < 35:
		p.start(n)
	case action < 37:
		p.wipe(n)
		delete(p.seen, n)
	case action < 38:
		p.stalled = !p.stalled
	case action < 39 || len(p.restores) == 0:
		p.backUp(n)
	default:
		pick(p, p.restores...)()
	}
	p.observe()
}

func (p *play) edit(name string) {
	_, present := p.accounts.rates[name]
	switch action := p.IntN(12); {
	case action < 2:
		p.accounts.rates[name] = pick(p, 0, 0, 5, 9)
	case action < 5:
		delete(p.accounts.rates, name)
	case action < 8:
		p.entries[name] = pick(p, "a", "ab", "bc", "abc")
	case action < 11:
		delete(p.entries, name)
	case !present:
		p.accounts.forgets[name]++
	}
}

func (p *play) lie(name string) {
	open, _ := users.NewRules(nil, true)
	m := &mark{Entry: pick(p, nil, open, open, &users.Rules{}), Removed: p.IntN(4) > 0, Forgets: pick(p, 0, 1, 99)}
	m.PublishRate = pick(p, -1, 0, 100)
	m.Shared = p.IntN(2) == 0

	lie := command.UserMark{Name: name, Member: pick(p, 3, 3, 3, 0), Value: pick(p, m.encode(), m.encode(), "", "?")}
	_, _ = p.order(3, &command.SetMarks{Marks: []command.UserMark{lie}}) // it may fail
}

// backUp saves the replicated state and a node's file. A restore replaces the state, and adds to each file.
func (p *play) backUp(n *node) {
	file, _ := os.ReadFile(path(n.dir)) // it may be missing
	var saved []*effect.KeyValue
	p.table.Each(func(e *effect.KeyValue) { saved = append(saved, e) })
	ordered := maps.Clone(p.ordered)

	p.restores = append(p.restores, func() {
		p.stop(p.nodes...)
		p.emptyState()
		for _, e := range saved {
			for member, value := range marks.Decode(e.Value) {
				c := &command.SetMarks{Marks: []command.UserMark{{Name: e.Key, Member: member, Value: value}}}
				p.table.Set(c, p.Next(member))
			}
		}
		for _, n := range p.nodes[:members] {
			p.must(Restore(n.dir, file))
		}
		p.ordered = maps.Clone(ordered)
	})
}

// observe lets the nodes settle, and notes what each has in force.
func (p *play) observe() {
	for _, n := range p.running() {
		n.Wake()
	}
	p.settle()

	for _, n := range p.running() {
		p.seen[n] = n.remember(p.seen[n])
		if p.stalled || !p.MayMark(n.number) {
			continue
		}

		ordered := n.remember(p.ordered[n])
		maps.Copy(ordered, p.seen[n])
		maps.DeleteFunc(ordered, func(_ string, m memory) bool { return !m.removed })
		p.ordered[n] = ordered
	}
}

// remember returns some memories as they are after the node has loaded its files.
func (n *node) remember(last map[string]memory) map[string]memory {
	now := map[string]memory{}
	for _, name := range names {
		m, known := last[name]
		rate, present := n.accounts.rates[name]
		if !present && (!known || n.accounts.forgets[name] > m.forgets) {
			continue
		}

		if present && (!known || m.removed) {
			m.halls = halls
		}
		if present {
			m.rate = rate
		}
		if entry, has := n.entries[name]; has {
			m.halls = entry
		}
		now[name] = memory{m.halls, m.rate, n.accounts.forgets[name], !present}
	}
	return now
}

// converge starts all correct nodes, and gives them the same files.
func (p *play) converge() {
	p.stalled = false
	for _, n := range p.nodes {
		if n != p.liar && n.Users == nil {
			p.start(n)
			p.observe()
		}
	}
	for _, n := range p.nodes {
		p.copyUsers(n)
		p.observe()
		p.copyEntries(n)
		p.observe()
	}
}

func within(some, all string) bool { return strings.Trim(some, all) == "" }

func (p *play) check(name string) {
	first := p.nodes[0]
	answer, rate := first.answer(name), first.Limits(name).PublishRate

	for _, n := range p.running() {
		// Only what the follower alone has seen may differ.
		own := n.own.Load().byName[name]
		alone := n == p.nodes[follower] && own != nil && (!own.Shared || !n.lookUp(n.own.Load(), name).confirmed)
		got := n.answer(name)
		if alone && !within(got, answer) || !alone && (got != answer || n.Limits(name).PublishRate != rate) {
			p.t.Fatalf("%s: node %d says %q and %v, but node 0 %q and %d",
				name, n.number, got, n.Limits(name), answer, rate)
		}
	}

	if _, present := p.accounts.rates[name]; present || p.entries[name] != "" {
		p.expect(name, cmp.Or(p.entries[name], halls)) // whatever the liar says
	}
	for _, n := range p.nodes[:members] {
		m, removed := p.ordered[n][name]
		if removed && (!within(answer, m.halls) || m.rate > 0 && (rate == 0 || rate > m.rate)) {
			p.t.Fatalf("%s has gained: it has %q and the rate %d, but had %+v at node %d",
				name, answer, rate, m, n.number)
		}
	}
}

func (p *play) checkRestarts() {
	answers := func() (all string) {
		for _, n := range p.running() {
			for _, name := range names {
				all += fmt.Sprintln(n.number, name, n.answer(name), n.Limits(name))
			}
		}
		return all
	}

	before, commands := answers(), p.commands
	p.start(p.running()...)
	p.settle()
	if after := answers(); after != before || p.commands != commands {
		p.t.Fatalf("restarts submit %d commands, and change\n%sinto\n%s", p.commands-commands, before, after)
	}
}
