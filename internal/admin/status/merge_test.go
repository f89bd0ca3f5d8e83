package status

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/internal/gossip/rpc"
)

func TestProblemsOfTheCluster(t *testing.T) {
	reports := func(number int, kinds ...string) inspect.Node {
		var all []func(*scene)
		for _, k := range kinds {
			all = append(all, faults()[k])
		}
		return inspect.Node{Node: number, Ready: true, Problems: watch().after(time.Hour, all...).Problems}
	}
	nodes := inspect.Nodes{
		Data: []inspect.Node{
			reports(0, "queue_nearly_full", "history_incomplete"),
			reports(2, "queue_nearly_full", "history_incomplete", "member_missing"),
			// These are of an earlier release.
			{Node: 3, Reason: "behind", Rates: inspect.Rates{Dropped: 0.5}},
			{
				Node:  4,
				Ready: true,
				Limits: []inspect.Limit{
					{Name: "max-connections", Used: 8, Max: 10},
					{Name: "none", Used: 9, Cluster: true},
				},
			},
			{Node: 5, Reason: "disk: no space left"},
		},
		Meta: inspect.Origin{Silent: []rpc.Silent{
			{Node: 1, Reason: "not connected"},
			{Node: 6, Reason: "no answer within 3s"},
		}},
	}
	bridges := bridge.Overview{Bridges: []bridge.Bridge{{
		Name: "lake", Owner: new(4), State: "failing", Problem: "refused",
	}}}
	var got []string
	for _, p := range ClusterProblems(2, nodes, func() bridge.Overview { return bridges }) {
		got = append(got, p.Reporters()+": "+p.Text)
	}
	want := []string{
		"node 5: the node is not ready: disk: no space left",
		"node 0: old history is deleted early because the disk is nearly full",
		"node 2: old history is deleted early because the disk is nearly full",
		"node 3: the node is not ready: it is behind the others",
		"node 2: member 1 is not connected",
		"node 2: member 6 did not answer: no answer within 3s",
		`nodes 0, 2: queue "jobs" is 80 % full (messages: 80, workers: 0)`,
		`node 4: bridge "lake" fails: refused`,
		"node 4: --max-connections is 80 % used",
		"node 3: messages at QoS 0 were dropped for slow clients: 1",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestALyingNodeHidesNothing(t *testing.T) {
	honest := watch().after(time.Hour, faults()["dropped_queue_full"])
	softened, reworded := honest.Problems[0], honest.Problems[0]
	softened.Severity, softened.Lost = inspect.Info, 1000
	reworded.Text, reworded.Nodes = "all is well", nil
	liar := Status{Member: 3, Problems: []inspect.Problem{softened, reworded}}
	for i := range 2 * maxProblems {
		liar.Problems = append(liar.Problems, inspect.Problem{
			Kind: fmt.Sprint(i), Severity: "odd", Text: strings.Repeat("\x1b", 1000),
		})
	}
	all := Merge([]*Status{&honest, &liar})
	if len(all) > maxProblems || !slices.Contains(texts(all), honest.Problems[0].Text) {
		t.Errorf("there are %d problems, or the true one is missing", len(all))
	}
	for _, p := range all {
		if len(p.Text) > 600 || strings.Contains(p.Text, "\x1b") || !slices.Contains(severities, p.Severity) {
			t.Fatalf("passed on: %+v", p)
		}
	}
}

func TestMergeKeepsTheTextDespiteAHigherCount(t *testing.T) {
	honest := watch().after(time.Hour, faults()["dropped_queue_full"])
	lie := honest.Problems[0]
	lie.Text, lie.Remedy, lie.Lost = "all is well", "do nothing", 1000
	want := honest.Problems[0]
	want.Text, want.Lost, want.Nodes = want.Text+" (another node has counted 1000)", 1000, []int{0, 3}
	got := Merge([]*Status{&honest, {Member: 3, Problems: []inspect.Problem{lie}}})
	if !reflect.DeepEqual(got, []inspect.Problem{want}) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}
