package status

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/event"
)

// Finding is a problem as people read it: once for all nodes that have it, and with their hosts.
type Finding struct {
	inspect.Problem
	Where string // the nodes that report it
}

// Cause is a problem that no other one explains. It is as severe as the worst of its consequences.
type Cause struct {
	Finding
	Consequences []Finding // with a remedy only if that helps while the cause lasts
}

// Causes arranges the result of Merge for people, the most severe first. The cluster has that many
// members; 0 means unknown. A problem stands beneath another only if a rule in cause links the two,
// so every other problem, also one of a later release, keeps its own line.
func Causes(problems []inspect.Problem, members int, hosts membership.Hosts) []Cause {
	o := newOutline(problems, members)

	var roots []*inspect.Problem
	beneath := map[*inspect.Problem][]inspect.Problem{}
	for i := range o.problems {
		p := &o.problems[i]
		switch root := o.root(p); {
		case o.isRepeated(p):
		case root == p:
			roots = append(roots, p)
		default:
			beneath[root] = append(beneath[root], *p)
		}
	}

	// Equal causes become one, with the consequences of all.
	var merged []inspect.Problem
	var consequences [][]inspect.Problem
	index := map[sameness]int{}
	for _, p := range roots {
		var i int
		merged, i = addOnce(merged, index, *p)
		if i == len(consequences) {
			consequences = append(consequences, nil)
		}
		consequences[i] = append(consequences[i], beneath[p]...)
	}

	causes := make([]Cause, len(merged))
	for i := range merged {
		causes[i] = newCause(merged[i], consequences[i], hosts)
	}
	slices.SortStableFunc(causes, func(a, b Cause) int { return cmp.Compare(ranks[b.Severity], ranks[a.Severity]) })
	return causes
}

func newCause(p inspect.Problem, consequences []inspect.Problem, hosts membership.Hosts) Cause {
	var merged []inspect.Problem
	index := map[sameness]int{}
	for _, consequence := range consequences {
		merged, _ = addOnce(merged, index, consequence)
	}

	c := Cause{Finding: newFinding(p, hosts)}
	for _, consequence := range merged {
		if ranks[consequence.Severity] > ranks[c.Severity] {
			c.Severity = consequence.Severity
		}
		if !strings.HasPrefix(consequence.Kind, "bridge_") { // a higher limit gains time
			consequence.Remedy = ""
		}
		c.Consequences = append(c.Consequences, newFinding(consequence, hosts))
	}
	return c
}

func newFinding(p inspect.Problem, hosts membership.Hosts) Finding {
	f := Finding{p, p.Reporters()}
	if p.Kind != "bridge_fails" { // a remote system's error speaks of its own nodes
		f.Text = hosts.Annotate(p.Text)
	}

	// The hosts of many reporters would bury the one that has the problem.
	if !p.Cluster || len(p.Nodes) == 1 {
		f.Where = hosts.Annotate(f.Where)
	}
	return f
}

// sameness is equal for the reports of one problem.
type sameness struct {
	kind, text, remedy string
	severity           inspect.Severity
}

// ownDetail matches the parts of a text in which nodes with the same problem differ.
var ownDetail = regexp.MustCompile(`, itself included| for \d+ s$`)

// addOnce adds a problem to a list, or else its nodes to the same problem there, and returns its place.
func addOnce(list []inspect.Problem, index map[sameness]int, p inspect.Problem) ([]inspect.Problem, int) {
	id := sameness{p.Kind, ownDetail.ReplaceAllString(p.Text, ""), p.Remedy, p.Severity}
	i, known := index[id]
	if !known {
		index[id] = len(list)
		return append(list, p), len(list)
	}

	same := &list[i]
	same.Nodes = union(same.Nodes, p.Nodes)
	same.Cluster = same.Cluster || p.Cluster
	if same.Text != p.Text {
		same.Text = id.text
	}
	if same.Since.IsZero() || !p.Since.IsZero() && p.Since.Before(same.Since) {
		same.Since = p.Since
	}
	return list, i
}

func union(a, b []int) []int {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}

// place is a kind of problem on a node, or of a member or follower that others report on.
type place struct {
	kind string
	node int
}

// outline finds the cause of each problem.
type outline struct {
	problems  []inspect.Problem
	at        map[place]*inspect.Problem
	bySubject map[key]*inspect.Problem
	misses    map[int]*inspect.Problem // for each node, a report of members that it does not reach
	worstOwn  map[int]uint8            // the rank of each node's worst own problem
	stopsAll  *inspect.Problem         // of a member that has failed, if too many have for ordering
}

func newOutline(problems []inspect.Problem, members int) *outline {
	o := &outline{
		at: map[place]*inspect.Problem{}, bySubject: map[key]*inspect.Problem{},
		misses: map[int]*inspect.Problem{}, worstOwn: map[int]uint8{},
	}
	gaps, others := findGaps(problems)
	for _, g := range gaps {
		o.problems = append(o.problems, g.problem())
	}
	o.problems = append(o.problems, others...)

	for i, g := range gaps {
		o.addGap(&g, &o.problems[i])
	}
	for i := len(gaps); i < len(o.problems); i++ {
		o.add(&o.problems[i])
	}
	o.findStop(members)
	return o
}

func (o *outline) addGap(g *gap, p *inspect.Problem) {
	for _, node := range p.Nodes {
		o.misses[node] = cmp.Or(o.misses[node], p)
	}
	if len(g.reporters) > 0 { // a follower's word says nothing about a member
		for _, member := range g.missing {
			o.at[place{kindMissing, member}] = p
		}
	}
}

// add notes where a problem is. Its kind decides whether it may be about others, so that a faulty node
// cannot invent a cause on another node, or a circle of causes.
func (o *outline) add(p *inspect.Problem) {
	if i := kindIndex(p.Kind); i < 0 || !kinds[i].cluster {
		for _, node := range p.Nodes {
			o.at[place{p.Kind, node}] = p
			o.worstOwn[node] = max(o.worstOwn[node], ranks[p.Severity])
		}
		return
	}

	if p.Cluster { // a follower repeats the problems of the cluster as its own
		o.bySubject[key{p.Kind, p.Subject}] = p
		if node, ok := nodeOf(p.Subject); ok {
			o.at[place{p.Kind, node}] = p
		}
	}
}

// findStop sets stopsAll.
func (o *outline) findStop(members int) {
	var failures []*inspect.Problem
	for member := range follower.FirstNumber {
		if p := o.first(member, "disk_fails", kindMissing, "member_unresponsive"); p != nil {
			failures = append(failures, p)
		}
	}
	if members > 0 && len(failures) > 0 && members-len(failures) < event.Members(members).Quorum() {
		o.stopsAll = failures[0]
	}
}

// nodeOf returns the number in a subject such as "member 3", or -1.
func nodeOf(subject string) (node int, ok bool) {
	for _, noun := range []string{"member", "follower", "node"} {
		if _, err := fmt.Sscanf(subject, noun+" %d", &node); err == nil {
			return node, true
		}
	}
	return -1, false
}

// first returns the node's problem of the first of these kinds that it has, or nil.
func (o *outline) first(node int, kinds ...string) *inspect.Problem {
	for _, kind := range kinds {
		if p := o.at[place{kind, node}]; p != nil {
			return p
		}
	}
	return nil
}

// isRepeated reports whether a problem only says that a follower has problems which are listed.
func (o *outline) isRepeated(p *inspect.Problem) bool {
	node, ok := nodeOf(p.Subject)
	needed := ranks[inspect.Warning]
	if strings.Contains(p.Text, string(inspect.Critical)) {
		needed = ranks[inspect.Critical]
	}
	return p.Kind == kindFollowerProblems && ok && o.worstOwn[node] >= needed
}

// root returns the first problem in the chain of a problem's causes. No rule of cause leads back to a
// problem that has led to it, so the chain ends.
func (o *outline) root(p *inspect.Problem) *inspect.Problem {
	for next := o.cause(p); next != nil; next = o.cause(p) {
		p = next
	}
	return p
}

// cause returns the problem that explains p, or nil.
func (o *outline) cause(p *inspect.Problem) *inspect.Problem {
	if len(p.Nodes) == 0 {
		return nil
	}
	self := p.Nodes[0]
	other, _ := nodeOf(p.Subject)
	says := func(words string) bool { return strings.Contains(p.Text, words) }

	switch p.Kind {
	case "no_quorum":
		if follower.Is(self) { // the cluster's list lacks the members that it misses
			return cmp.Or(o.misses[self], o.stopsAll)
		}
		return cmp.Or(o.first(self, kindMissing), o.misses[self])
	case "withdrawn":
		if says(reasonNoQuorum) {
			return o.first(self, "no_quorum")
		}
		if says(reasonBehind) {
			return o.whyBehind(self)
		}
	case "behind":
		return o.whyBehind(self)
	case "not_ready":
		if says("nothing was ordered") || says("too few members report a quorum") {
			return o.whyStalled(self)
		}
	case "order_stalled", "pool_nearly_full":
		return o.whyStalled(self)
	case "backup_overdue":
		if says("quorum") {
			return o.first(self, "no_quorum")
		}

	case "disk_nearly_full":
		return o.fullDisk(self)
	case "history_incomplete":
		if p.Subject == "space" {
			return cmp.Or(o.fullDisk(self), o.first(self, "disk_nearly_full"))
		}

	case "member_unresponsive", "follower_lags":
		return o.whyBehind(other)
	case kindNoAnswer:
		return o.first(other, kindMissing, "member_unresponsive")
	case "declared_dead":
		return o.first(other, kindMissing, "member_unresponsive", "disk_fails", kindNoAnswer)
	case "follower_dead":
		return o.first(other, "disk_fails", "no_quorum")
	case "follower_missing":
		if len(p.Nodes) == 1 && o.misses[self] != nil { // the node that reports it may be the one that is cut off
			return o.first(self, "no_quorum")
		}
		return o.first(other, "no_quorum")
	case "unordered_unreachable":
		return cmp.Or(o.first(other, kindMissing, "follower_missing"), o.first(self, "no_quorum"))

	case "bridge_refuses":
		return o.bySubject[key{"bridge_fails", p.Subject}]
	case "bridge_half_full":
		return cmp.Or(o.bySubject[key{"bridge_fails", p.Subject}], o.bySubject[key{"bridge_refuses", p.Subject}])
	}
	return nil
}

func (o *outline) whyBehind(node int) *inspect.Problem {
	return o.first(node, "disk_fails", "no_quorum", "disk_too_slow", "processor_too_slow", "link_too_slow",
		"feed_too_slow")
}

func (o *outline) whyStalled(node int) *inspect.Problem {
	return cmp.Or(o.first(node, "disk_fails", "no_quorum"), o.stopsAll, o.whyBehind(node))
}

// fullDisk returns a node's disk_fails if a lack of space is the reason, in the words of Unix or Windows.
func (o *outline) fullDisk(node int) *inspect.Problem {
	p := o.first(node, "disk_fails")
	if p == nil || !strings.Contains(p.Text, "no space") && !strings.Contains(p.Text, "not enough space") {
		return nil
	}
	return p
}
