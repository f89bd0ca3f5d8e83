package pages

import (
	"encoding/json"
	"fmt"
	"math"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/inspect"
	"github.com/foxmq/foxmq/internal/membership"
	"github.com/foxmq/foxmq/internal/trace"
)

func TestFormats(t *testing.T) {
	for _, c := range [][2]string{
		{count(uint64(1234567)), "1,234,567"},
		{count(-123), "-123"},
		{compact(999.6), "1k"},
		{size(3 << 19), "1.5 MiB"},
		{millis(-0.25), "-250 µs"},
		{span(3 * time.Hour), "3 h"},
		{span(70 * time.Second), "1 min 10 s"},
		{preview(&inspect.Message{Payload: "\x00a", Size: 3}), "00 61…"},
	} {
		if c[0] != c[1] {
			t.Errorf("got %q, want %q", c[0], c[1])
		}
	}
}

func TestLinesHaveGaps(t *testing.T) {
	s := series{values: []float64{0, 4, math.NaN(), 2, math.NaN()}}
	if l := s.draw(4, count); l.Stroke != "M0 1000L250 0h0M750 500h0" || l.Values != "0|4|–|2|–" {
		t.Errorf("got %+v", l)
	}
}

func TestBarsStayOnTheAxis(t *testing.T) {
	w := newWaterfall(trace.Message{Clocks: []trace.Clock{{Node: 5}}, Steps: []trace.Step{
		{Node: 5, At: -50, Took: -70}, {Node: 5, At: 300, Took: 200}, {Node: 5, At: 400},
	}})
	var got string
	for _, b := range w.Nodes[0].Bars {
		got += fmt.Sprintf("%v+%v ", b.From, b.Width)
	}
	if want := "5+0.5 25+50 99.5+0.5 "; got != want || w.Longest.At != 300 {
		t.Errorf("got %q and %v, want %q", got, w.Longest, want)
	}
}

func TestVerdict(t *testing.T) {
	for want, last := range map[string]inspect.Node{
		"good: All nodes are ready":          {Node: 5, Ready: true, Limits: []inspect.Limit{{Name: "none", Used: 9}}},
		"warn: Node 5 did not answer":        {Node: 4},
		"warn: Node 5 is not ready: behind.": {Node: 5, Reason: "behind"},
		"warn: Node 5 drops messages":        {Node: 5, Ready: true, Rates: inspect.Rates{Dropped: 1}},
		"warn: The limit “x” is 80 % used.":  {Node: 5, Ready: true, Limits: []inspect.Limit{{Name: "x", Used: 8, Max: 10}}},
	} {
		list, answers := admin.MemberList{Quorum: 3}, inspect.Nodes{}
		for _, n := range []int{0, 1, 3, 5} {
			list.Members = append(list.Members, admin.Member{Node: n, Connected: true})
			answers.Data = append(answers.Data, inspect.Node{Node: n, Ready: true})
		}
		answers.Data[3] = last
		if got := join(list, answers).Verdict(); !strings.HasPrefix(got.Tone+": "+got.Detail, want) {
			t.Errorf("got %v, want %s", got, want)
		}
	}
}

func TestAChangeOfMembersIsShown(t *testing.T) {
	list := admin.MemberList{Quorum: 3, List: membership.Status{
		Number: 7, NotSwitched: []int{5}, Proposals: []membership.Proposal{{Members: []int{0, 2}, Approved: []int{0, 3}, CatchingUp: []int{2}}},
	}}
	h := New(&fakeAPI{serve: func(w http.ResponseWriter, _ *http.Request) { json.NewEncoder(w).Encode(list) }}, &Sessions{})
	cookie, _ := logIn(h, "token", "/")
	page := send(h, cookie, http.MethodGet, "/members").Body.String()
	for _, text := range []string{"as list 7", "this list yet: 5.", "has members 0, 2.", "Approved by 0, 3; it takes 3.", "catching up: 2."} {
		if !strings.Contains(page, text) {
			t.Errorf("the page does not say %q", text)
		}
	}
}
