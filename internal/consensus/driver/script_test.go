package driver

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/consensus"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/test/kit/golden"
)

// TestScripts runs the dialogues in testdata, which list the inputs of drivers and their expected
// output. testdata/start.txt explains the format. The flag -update rewrites them.
func TestScripts(t *testing.T) {
	golden.Play(t, "testdata/*.txt", func(t *testing.T) func(string) string {
		s := &script{t: t, names: map[event.ID]string{}, events: map[string]*event.Event{}}
		s.cluster = newCluster(Config{Members: 4}, 10*ms)
		s.actors = make([]actor, 4)
		for i := range s.cut {
			s.cut[i] = true
		}
		return s.run
	})
}

// script is a cluster of four. Only the members that the script starts run a driver; the script
// plays the others.
type script struct {
	*cluster
	t      *testing.T
	actors []actor
	names  map[event.ID]string
	events map[string]*event.Event // by name
	lines  []string                // what the command has made the drivers say
	said   map[string]bool         // true: again and again
}

// actor is a node's disk and pool.
type actor struct {
	runs     bool
	state    string
	log      []*event.Event
	last     Snapshot        // the latest one
	waiting  []string        // transactions to be put into events
	packed   []string        // and those that are in events and not ordered yet
	ordered  map[string]bool // a transaction takes effect once
	together []string        // what was ordered in this command, and other news of a node that is not alone
}

// Waiting implements Source.
func (a *actor) Waiting() bool { return len(a.waiting) > 0 }

// Fill implements Source.
func (a *actor) Fill(dst []byte, _ uint64, _ int) []byte {
	for _, text := range a.waiting {
		dst = event.AppendTransaction(dst, []byte(text))
	}
	a.packed = append(a.packed, a.waiting...)
	a.waiting = nil
	return dst
}

func nameOf(node int) string { return string(rune('a' + node)) }

func (s *script) node(name string) int {
	if len(name) != 1 || name[0] < 'a' || name[0] > 'd' {
		s.t.Fatalf("%q is no node", name)
	}
	return int(name[0] - 'a')
}

// alone reports whether only one driver runs. Its output is then recorded in full.
func (s *script) alone() bool {
	running := 0
	for i := range s.actors {
		if s.actors[i].runs {
			running++
		}
	}
	return running == 1
}

func (s *script) say(format string, args ...any) {
	line := fmt.Sprintf(format, args...)
	_, again := s.said[line]
	if s.said[line] = again; !again {
		s.lines = append(s.lines, line)
	}
}

// run does what a line says, and returns what came of it.
func (s *script) run(command string) string {
	s.lines, s.said = nil, map[string]bool{}
	first, rest, _ := strings.Cut(command, " ")
	switch first {
	case "event":
		s.define(strings.Fields(rest))
	case "wait":
		s.cluster.run(s.duration(rest))
	default:
		s.do(strings.Split(first, "+"), rest)
	}
	s.sum()
	var b strings.Builder
	for _, line := range s.lines {
		b.WriteString(line)
		if s.said[line] {
			b.WriteString(" (and again)")
		}
		b.WriteString("\n")
	}
	return b.String()
}

func (s *script) duration(text string) int64 {
	d, err := time.ParseDuration(text)
	if err != nil {
		s.t.Fatal(err)
	}
	return int64(d)
}

// do gives nodes an input, or sends a message on behalf of a member that the script plays.
func (s *script) do(who []string, what string) {
	verb, rest, _ := strings.Cut(what, " ")
	var nodes []int
	for _, name := range who {
		nodes = append(nodes, s.node(name))
		s.actors[s.node(name)].runs = s.actors[s.node(name)].runs || verb == "start"
	}
	for _, i := range nodes {
		n, a := s.nodes[i], &s.actors[i]
		switch verb {
		case "starts", "start":
			s.start(i, rest, Snapshot{})
		case "connects":
			n.Connected(s.node(strings.TrimPrefix(rest, "to ")), s.now)
		case "disconnects":
			n.Disconnected(s.node(strings.TrimPrefix(rest, "from ")))
		case "submits":
			a.waiting = append(a.waiting, rest)
			n.Submitted(s.now)
		case "adopts":
			s.adopt(i, s.node(rest[:1]))
		case "found":
			n.Found(s.now)
		case "to":
			to, message, _ := strings.Cut(rest, ": ")
			s.nodes[s.node(to)].Receive(i, s.parse(message), s.now)
			s.handleReady(s.node(to))
			continue
		case "join":
			s.connect(i)
		case "leaves":
			s.cut[i] = true
		case "work":
			s.work(nodes, s.duration(strings.TrimPrefix(rest, "for ")))
			return
		default:
			s.t.Fatalf("nobody can %q", what)
		}
		s.handleReady(i)
	}
}

// work makes nodes submit a transaction every 100 ms, in rotation. These are left out of
// the output.
func (s *script) work(nodes []int, ns int64) {
	for k, end := 0, s.now+ns; s.now < end; k++ {
		i := nodes[k%len(nodes)]
		s.actors[i].waiting = append(s.actors[i].waiting, "")
		s.nodes[i].Submitted(s.now)
		s.handleReady(i)
		s.cluster.run(100 * ms)
	}
}

// start starts a node from its disk, without the events that the arguments name, and possibly from
// a snapshot.
func (s *script) start(i int, words string, from Snapshot) {
	a := &s.actors[i]
	*a = actor{runs: true, ordered: map[string]bool{}, log: a.log, last: a.last}
	cfg := Config{Members: 4, Self: i, Source: a, Engine: consensus.Config{SnapshotEvery: 4}}
	what, lost, _ := strings.Cut(words, " without ")
	switch what {
	case "", "again":
	case "with an empty disk":
		cfg.Durable, a.log = true, nil
	case "after a loss of power":
		cfg.Unsure = true
	case "with little memory":
		cfg.Limits.KeptEvents = 100
	default:
		s.t.Fatalf("nobody starts %q", words)
	}
	n := s.nodes[i]
	var err error
	if n.Driver, err = Restore(cfg, from, s.now); err != nil {
		s.t.Fatal(err)
	}
	a.log = slices.DeleteFunc(a.log, func(e *event.Event) bool {
		return slices.Contains(strings.Fields(lost), s.names[e.ID()])
	})
	n.told = func(r Ready) { s.record(i, r) }
	if len(a.log) > 0 {
		s.news(i, "reads %s", s.list(a.log))
		n.Replay(slices.Clone(a.log), s.now)
	}
}

// adopt starts a node with an empty log and what a peer has handed it.
func (s *script) adopt(i, peer int) {
	snapshot := s.actors[peer].last
	adopted, err := snapshot.Adopt(4, snapshot.Anchor())
	if err != nil {
		s.t.Fatal(err)
	}
	if own := s.nodes[i].Own(); own != nil {
		adopted.AddLast(own)
	}
	s.actors[i].log = nil
	s.start(i, "", *adopted)
}

// record records a driver's output.
func (s *script) record(i int, r Ready) {
	a := &s.actors[i]
	if state := s.state(i); state != a.state {
		a.state = state
		s.news(i, "is %s", state)
	}
	for _, e := range r.Persist {
		verb := "writes"
		if s.names[e.ID()] == "" {
			s.name(e)
			verb = "makes and writes"
		}
		s.detail("%s %s %s%s", nameOf(i), verb, s.names[e.ID()], s.content(e))
	}
	a.log = append(a.log, r.Persist...)
	if len(r.Snapshots) > 0 {
		a.last = r.Snapshots[len(r.Snapshots)-1]
	}
	for _, m := range r.Send {
		s.detail("%s to %s: %s", nameOf(i), nameOf(m.To), s.show(m.Message))
	}
	for _, round := range r.Ordered {
		for _, o := range round.Events {
			o.Event.EachTransaction(func(_ int, tx []byte) { s.apply(i, string(tx)) })
		}
	}
	if len(r.Stale) > 0 {
		for _, e := range r.Stale {
			e.EachTransaction(func(_ int, tx []byte) { s.news(i, "submits again: %s", tx) })
		}
		a.waiting, a.packed = append(a.packed, a.waiting...), nil
	}
}

// apply applies a transaction.
func (s *script) apply(i int, text string) {
	a := &s.actors[i]
	if at := slices.Index(a.packed, text); at >= 0 {
		a.packed = slices.Delete(a.packed, at, at+1)
	}
	if text != "" && !a.ordered[text] {
		a.ordered[text] = true
		s.news(i, "applies %s", text)
	}
}

// detail records a line that is only shown if a single driver runs.
func (s *script) detail(format string, args ...any) {
	if s.alone() {
		s.say(format, args...)
	}
}

// news records a line that is always shown. With several nodes it is shown at the end, once for all
// nodes that have the same line.
func (s *script) news(i int, format string, args ...any) {
	if s.alone() {
		s.say(nameOf(i)+" "+format, args...)
		return
	}
	s.actors[i].together = append(s.actors[i].together, fmt.Sprintf(format, args...))
}

// sum summarizes the changes if several nodes run.
func (s *script) sum() {
	var order []string
	who := map[string]string{}
	for i := range s.actors {
		a := &s.actors[i]
		if news := strings.Join(a.together, ", "); news != "" {
			if who[news] == "" {
				order = append(order, news)
			}
			who[news] += nameOf(i)
		}
		a.together = nil
	}
	for _, news := range order {
		s.say("%s: %s", strings.Join(strings.Split(who[news], ""), "+"), news)
	}
}

var states = map[State]string{
	Observing: "observing", Lost: "lost", Behind: "behind", Active: "active", Doubled: "doubled", Waiting: "held",
}

func (s *script) state(i int) string {
	status := s.nodes[i].Status()
	text := states[status.State]
	if len(status.Absent) > 0 {
		text += ", and waits for"
		for _, p := range status.Absent {
			text += " " + nameOf(p)
		}
	}
	for p, peer := range status.Peers {
		if peer.Forks > 0 {
			text += fmt.Sprintf(", and counts forks of %s: %d", nameOf(p), peer.Forks)
		}
	}
	return text
}

// define creates an event of a member that the script plays, from a line such as "b2 on b1 c1
// born 50".
func (s *script) define(words []string) {
	name := words[0]
	seq, err := strconv.ParseUint(strings.TrimRight(name[1:], "'"), 10, 64)
	if err != nil || s.events[name] != nil {
		s.t.Fatalf("%s cannot be made", name)
	}
	e := event.Event{Creator: s.node(name[:1]), Seq: seq, BirthRound: 1, Time: int64(len(s.events) + 1)}
	for k, word := range words[1:] {
		switch parent := s.events[word]; {
		case parent != nil:
			e.Parents = append(e.Parents, parent.AsParent())
			e.BirthRound = max(e.BirthRound, parent.BirthRound)
		case word == "born":
			e.BirthRound = uint64(s.duration(words[k+2] + "ns"))
		}
	}
	made := makeEvent(s.t, e)
	s.events[name], s.names[made.ID()] = made, name
}

// name gives a name to an event that a driver has made.
func (s *script) name(e *event.Event) {
	name := nameOf(e.Creator) + strconv.FormatUint(e.Seq, 10)
	for s.events[name] != nil {
		name += "'"
	}
	s.events[name], s.names[e.ID()] = e, name
}

func (s *script) list(events []*event.Event) string {
	var names []string
	for _, e := range events {
		names = append(names, s.names[e.ID()])
	}
	return strings.Join(names, " ")
}

// content describes an event's parents and payload.
func (s *script) content(e *event.Event) (text string) {
	for i := range e.Parents {
		if i == 0 {
			text = " on"
		}
		text += " " + s.names[e.Parents[i].ID]
	}
	e.EachTransaction(func(_ int, tx []byte) { text += fmt.Sprintf(", with %s", tx) })
	return text
}

// show writes a message, and parse reads one.
func (s *script) show(m *event.Message) string {
	var parts []string
	add := func(what string, ids []event.ID) {
		if len(ids) > 0 {
			for _, id := range ids {
				what += " " + cmp.Or(s.names[id], "?")
			}
			parts = append(parts, what)
		}
	}
	if m.Boot {
		parts = append(parts, "observing")
	}
	if m.Answer {
		parts = append(parts, "answer")
	}
	var tips []event.ID
	for _, tip := range m.Tips {
		tips = append(tips, tip.ID)
	}
	var events []event.ID
	for _, e := range m.Events {
		events = append(events, e.ID())
	}
	add("events", events)
	add("wants", m.Want)
	add("has", tips)
	if len(m.Tips)+len(m.Events)+len(m.Want) == 0 {
		parts = append(parts, "has nothing")
	}
	return strings.Join(parts, ", ")
}

func (s *script) parse(text string) *event.Message {
	m := &event.Message{}
	for _, part := range strings.Split(text, ", ") {
		words := strings.Fields(part)
		for _, name := range words[1:] {
			e := s.events[name]
			switch {
			case name == "nothing":
			case e == nil:
				s.t.Fatalf("there is no %s", name)
			case words[0] == "events":
				m.Events = append(m.Events, e)
			case words[0] == "wants":
				m.Want = append(m.Want, e.ID())
			case words[0] == "has":
				m.Tips = append(m.Tips, event.Tip{Creator: e.Creator, Seq: e.Seq, ID: e.ID()})
			}
		}
		m.Boot = m.Boot || part == "observing"
		m.Answer = m.Answer || part == "answer"
	}
	return m
}
