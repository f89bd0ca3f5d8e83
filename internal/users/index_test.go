package users

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"strings"
	"testing"
)

// indexDraw draws rules and questions from few levels, so that they often match.
type indexDraw struct{ *rand.Rand }

func (d indexDraw) one(of ...string) string { return of[d.IntN(len(of))] }

func (d indexDraw) topic(levels ...string) string {
	text := d.one("", "", "", "", "", "", "$a/", "$queue/", "$queue/", "$election/", "$election/a/durable/",
		"a/durable/", "$foxmq/claim/", "$foxmq/client/", "$SYS/receipts/", "$to/")
	for range d.IntN(3) {
		text += d.one(levels...) + "/"
	}
	return text + d.one(levels...)
}

func (d indexDraw) name() string {
	return d.topic("a", "a", "b", "", "a-b", "b-a", "a.dead", "07", "%u", "\u00e9", "$a", "$")
}

func (d indexDraw) filter(levels ...string) string {
	if d.IntN(100) == 0 {
		return d.one("#", "+/#")
	}
	levels = append(levels, "a", "a", "b", "", "+", "+", "a-b", "a.dead", "7", "\u00e9")
	return d.topic(levels...) + d.one("", "", "/#")
}

func (d indexDraw) rules() *Rules {
	r := &Rules{otherwise: check{allow: d.IntN(2) == 0}}
	for origin := 1; r.indexes == nil || d.IntN(30) > 0; origin++ {
		rule := Rule{
			Filter:    d.filter("%u", "%c", "%u-b", "a-%c", "%u-%c", "%%u", "$%u", "%c.dead", "${x}"),
			Allow:     d.IntN(2) == 0,
			Publish:   d.IntN(2) == 0,
			Subscribe: d.IntN(2) == 0,
			First:     d.IntN(8) == 0,
			Exact:     d.IntN(8) == 0,
			Retained:  d.IntN(8) == 0,
		}
		rule.QoS[d.IntN(3)] = d.IntN(4) == 0
		_ = r.add(&rule, origin) // an invalid rule is left out
	}
	return r
}

func (d indexDraw) clientName() string {
	return d.one("a", "a", "a", "b", "b", "", "a/b", "+", "#", "a/#", "$a", "%c", "e\u0301")
}

// askOften searches the rules until the next search uses their indexes, if they have any.
func askOften(r *Rules) {
	for range searchesPerIndex {
		r.MayPublish("", "", "t", 0, false)
		r.MayReceive("", "", "t")
	}
}

func TestTheIndexDecidesAsTryingEveryRule(t *testing.T) {
	d := indexDraw{rand.New(rand.NewPCG(1, 2))}
	for range 200 {
		indexed := d.rules()
		linear := *indexed
		linear.indexes = nil
		askOften(indexed)

		for range 150 {
			who := names{d.clientName(), d.clientName()}
			name, filter := d.name(), d.filter()
			queue := d.one("a", "b", "a.dead", "a-b")
			request := "$SYS/receipts/" + d.one("7", "07", "a", "a/b", "+")
			qos, retain := byte(d.IntN(3)), d.IntN(2) == 0

			// The deciding checks are compared too, since Explain names them.
			answers := func(r *Rules) string {
				in := caseOf(qos, false)
				allowed, denied := r.reading(who, filter, in)
				joins, creates := r.joining(who, queue, filter, in)
				return fmt.Sprint(
					r.publishing(who, name, caseOf(qos, retain)), r.publishing(who, name, caseOfBid(qos)),
					allowed, denied, joins, creates, r.receiptRule(who, request, in),
					r.MayReceive(who.user, who.client, name), r.MayTake(who.user, who.client, queue, name),
				)
			}
			if got, want := answers(indexed), answers(&linear); got != want {
				t.Fatalf("%q asks about %q, %q and queue %q:\n got %s\nwant %s", who, name, filter, queue, got, want)
			}
		}
	}
}

func countOf(places iter.Seq[int]) (n int) {
	for range places {
		n++
	}
	return n
}

func TestOnlyRulesThatMayMatchAreTried(t *testing.T) {
	who := names{"ann", "c1"}
	for _, c := range []struct{ rules, question string }{
		{"d/N/kN", "d/77/k77"},
		{"d/N/kN", "d/+/k77"},
		{"d/N/kN", "+/77/#"},
		{"d/+/kN d/N/+ d/N/#", "d/77/k77"},
		{"d/%u/%c/kN", "d/ann/c1/k77"},
		{"d/%c-N/# d/N-%u/#", "d/c1-77/x"},
		{"$queue/qN +/+/kN", "$queue/q77"},
	} {
		var list []Rule
		for i := range 2000 {
			for filter := range strings.FieldsSeq(strings.ReplaceAll(c.rules, "N", fmt.Sprint(i))) {
				list = append(list, Rule{Allow: i%2 == 0, Publish: true, Subscribe: true, Filter: filter})
			}
		}
		r, err := NewRules(list, false)
		if err != nil {
			t.Fatal(err)
		}

		askOften(r)
		if r.indexes.publish.groups != nil || r.indexes.subscribe.groups != nil {
			t.Error("an index was built before it pays")
		}

		for _, tried := range []int{countOf(r.toPublish(who, c.question)), countOf(r.toSubscribe(who, c.question))} {
			if tried < 1 || tried > 4 {
				t.Errorf("%s tries %d of the rules %s", c.question, tried, c.rules)
			}
		}
		if tried := countOf(r.toJoin(who, "q77.dead", "q77")); tried > 2 {
			t.Errorf("a queue tries %d of the rules %s", tried, c.rules)
		}
	}
}

func TestDecisionsAllocateNothing(t *testing.T) {
	for _, count := range []int{maxUnindexed, maxUnindexed + 1} {
		var list []Rule
		for i := range count {
			list = append(list, Rule{Allow: true, Publish: true, Subscribe: true, Filter: fmt.Sprint("d/+/k", i)})
		}
		r, _ := NewRules(list, false)
		if indexed := r.indexes != nil; indexed != (count > maxUnindexed) {
			t.Errorf("%d rules have an index: %v", count, indexed)
		}

		askOften(r)
		allocations := testing.AllocsPerRun(10, func() {
			r.MayPublish("ann", "c", "d/x/k7", 0, false)
			r.MayReceive("ann", "c", "d/x/k7")
			r.MayRead("ann", "c", "d/+/k7", 0)
		})
		if allocations > 0 {
			t.Errorf("%v allocations with %d rules", allocations, count)
		}
	}
}
