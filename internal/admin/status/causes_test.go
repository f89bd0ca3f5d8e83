package status

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/gossip"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/node/liveness"
)

// cutFrom returns a node of a cluster of four that does not reach some members.
func cutFrom(number int, missing ...int) *Status {
	s := &Status{Member: number}
	s.Node.Members = 4
	for member := range 4 {
		if member != number {
			s.Peers = append(s.Peers, gossip.PeerStatus{Member: member, Connected: !slices.Contains(missing, member)})
		}
	}

	s.Node.Connected = len(s.Peers) - len(missing)
	if number > 3 {
		s.Node.Following = &node.Following{Number: number}
	}
	if len(missing) > 1 {
		s.Reason = reasonNoQuorum
		s.Node.Withdrawn = (&liveness.Verdict{NoQuorum: true}).Withdrawn()
	}
	s.Problems = (&check{Status: s}).all()
	return s
}

// also adds a problem to a status.
func also(s *Status, kind, subject, text string) *Status {
	s.Problems = append(s.Problems, kinds[kindIndex(kind)].problem(s.Member, subject, text))
	return s
}

// lie adds a problem that claims to be a critical one of the whole cluster.
func lie(s *Status, kind, subject, text string) *Status {
	s.Problems = append(s.Problems,
		inspect.Problem{Kind: kind, Subject: subject, Text: text, Severity: inspect.Critical, Cluster: true})
	return s
}

func TestOneCauseIsOneLine(t *testing.T) {
	behind := (&liveness.Verdict{Behind: true}).Withdrawn()
	fullDisk := func(number int, cause string) *Status {
		s := also(cutFrom(number), "disk_fails", "", cause)
		return also(also(s, "disk_nearly_full", "", "0 MiB"), "withdrawn", "", behind)
	}
	hosts := membership.Hosts{0: "a", 1: "b", 2: "c", 3: "d", 256: "f"}
	const needs3 = "ordering needs 3, so publishes wait (see --stall-dispatch)"
	const trouble = "follower 256 reports a critical problem"

	for name, test := range map[string]struct {
		nodes []*Status
		want  string
	}{
		"one is down, and other things are wrong": {[]*Status{
			also(cutFrom(0, 3), "declared_dead", "member 3", "member 3 died"),
			also(cutFrom(1, 3), "declared_dead", "member 2", "member 2 died"),
			also(cutFrom(2, 3), "order_stalled", "index 1", "stalled"),
			also(cutFrom(256, 3), "clock_wrong", "", "late"),
		}, `
critical node 2 (c): stalled
warning nodes 0, 1, 2, 256: member 3 (d) is not connected
  node 0 (a): member 3 (d) died
warning node 256 (f): late
info node 1 (b): member 2 (c) died`},

		"two are down": {[]*Status{
			also(also(cutFrom(0, 2, 3), "order_stalled", "index 1", "stalled"), "file_refused", "f", "refused"),
			also(also(cutFrom(1, 2, 3), "file_refused", "f", "refused"), kindFollowerProblems, "follower 256", trouble),
			cutFrom(256, 2, 3),
		}, `
critical nodes 0, 1, 256: members 2 (c), 3 (d) are not connected
  nodes 0 (a), 1 (b), 256 (f): the node reaches 2 of 4 members, and ` + needs3 + `
  nodes 0 (a), 1 (b), 256 (f): the node has closed its clients and admits none: no quorum for longer than quorum-timeout
  node 0 (a): stalled
warning nodes 0 (a), 1 (b): refused`},

		"one is cut off, and one is down": {[]*Status{cutFrom(0, 1, 3), cutFrom(1, 0, 2, 3), cutFrom(2, 1, 3)}, `
critical nodes 0, 1, 2: member 3 (d) is not connected
  nodes 0 (a), 2 (c): the node reaches 2 of 4 members, itself included, and ` + needs3 + `
  nodes 0 (a), 2 (c): the node has closed its clients and admits none: no quorum for longer than quorum-timeout
critical nodes 0, 1, 2: member 1 (b) is running, but not connected to members 0 (a), 2 (c)
  node 1 (b): the node reaches 1 of 4 members, itself included, and ` + needs3 + `
  node 1 (b): the node has closed its clients and admits none: no quorum for longer than quorum-timeout`},

		"a follower that was not asked names no missing members": {[]*Status{
			cutFrom(0, 2, 3), also(cutFrom(256), "no_quorum", "", "too few"),
		}, `
critical node 0 (a): members 2 (c), 3 (d) are not connected
  node 0 (a): the node reaches 2 of 4 members, itself included, and ` + needs3 + `
  node 256 (f): too few
  node 0 (a): the node has closed its clients and admits none: no quorum for longer than quorum-timeout`},

		"a faulty node speaks for others": {[]*Status{
			also(cutFrom(0, 3), "behind", "", "behind"),
			lie(lie(cutFrom(1), kindMissing, "member 3", "member 3 is well"), "disk_fails", "member 0", "broken"),
		}, `
critical nodes 0, 1: member 3 (d) is not connected
critical node 1 (b): broken
warning node 0 (a): behind`},

		"false causes make no circle": {[]*Status{
			also(cutFrom(0), "member_unresponsive", "member 2", "2 lags"),
			also(cutFrom(1), "member_unresponsive", "member 3", "3 lags"),
			lie(&Status{Member: 256}, "no_quorum", "member 2", "too few"),
		}, `
critical node 0 (a): 2 lags
  node 256 (f): too few
warning node 1 (b): 3 lags`},

		"a remote system has nodes too": {[]*Status{also(cutFrom(0), "bridge_fails", "b", "node 1 is away")}, `
warning node 0 (a): node 1 is away`},

		"one link is cut": {[]*Status{cutFrom(0, 1), cutFrom(1, 0), cutFrom(2)}, `
warning nodes 0, 1: member 0 (a) is running, but not connected to member 1 (b)`},

		"one disk is full, and another broken": {[]*Status{
			also(also(cutFrom(0), "member_unresponsive", "member 2", "member 2 lags"), "order_stalled", "", "stalled"),
			fullDisk(2, "no space left on device"), fullDisk(3, "input/output error"),
		}, `
critical node 2 (c): no space left on device
  node 2 (c): ` + behind + `
  node 0 (a): stalled
  node 2 (c): 0 MiB
  node 0 (a): member 2 (c) lags
critical node 3 (d): input/output error
  node 3 (d): ` + behind + `
warning node 3 (d): 0 MiB`},

		"a follower has told only a part": {[]*Status{
			also(cutFrom(0), kindFollowerProblems, "follower 256", trouble),
			also(cutFrom(256), "clock_wrong", "", "late"),
		}, `
warning node 256 (f): late
warning node 0 (a): follower 256 (f) reports a critical problem`},
	} {
		got := ""
		for _, c := range Causes(Complete(test.nodes, nil), 4, hosts) {
			got += fmt.Sprintf("\n%s %s: %s", c.Severity, c.Where, c.Text)
			for _, f := range c.Consequences {
				got += fmt.Sprintf("\n  %s: %s", f.Where, f.Text)
			}
		}
		if got != test.want {
			t.Errorf("%s:%s\nwant:%s", name, got, test.want)
		}
	}
}

// A faulty node can report every kind at once, about itself.
func TestCausesLoseNoProblem(t *testing.T) {
	all := []inspect.Problem{{Kind: "of_a_later_release", Text: "later", Nodes: []int{1}}}
	for _, k := range kinds {
		if k.name != kindFollowerProblems && k.name != kindMissing { // these are summed up
			all = append(all, k.problem(1, "member 1", k.name+": no quorum, no space, nothing was ordered"))
		}
	}

	shown := fmt.Sprint(Causes(all, 4, nil))
	for _, p := range all {
		if !strings.Contains(shown, " "+p.Text) {
			t.Errorf("%s is hidden", p.Kind)
		}
	}
}

func TestABacklogIsComparedWithTheRoomOnTheDisk(t *testing.T) {
	for room, want := range map[int64]string{0: "", 1 << 30: "", 30 << 20: "66 % of the 30 MiB that the disk"} {
		s := &Status{Bridges: []bridge.Status{{Owned: true, Bytes: 20 << 20, Limit: 1 << 30, Room: room}}}
		found := (&check{Status: s}).all()
		if (len(found) == 0) != (want == "") || !strings.Contains(fmt.Sprint(found), want) {
			t.Errorf("with room for %d: %v", room, found)
		}
	}
}
