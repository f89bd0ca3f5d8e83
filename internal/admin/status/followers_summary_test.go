package status

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/node/relay"
	"github.com/foxmq/foxmq/internal/replica/loss"
)

func TestSummaryHasOnlyWhatMembersCannotSee(t *testing.T) {
	replicated := func(s *scene) {
		drops := []loss.Drop{{Reason: loss.QueueFull, Count: 1}}
		s.ledger.Apply(&loss.Transaction{Position: loss.Position{Index: 1}, Drops: drops}, s.now)
	}
	w := watch()
	expect := func(want relay.Summary, faults ...func(*scene)) {
		t.Helper()
		s := w.after(time.Minute, append(faults, asFollower)...)
		if got := s.Summary(w.now); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}

	expect(relay.Summary{}, replicated, faults()["queue_refuses"], faults()["not_ready"])
	expect(relay.Summary{Severity: 3}, faults()["not_ready"]) // now it has lasted
	expect(relay.Summary{Severity: 2, Messages: relay.Messages{Lost: 42}}, faults()["dropped_client_slow"])
}

func TestFollowerDoesNotSpeakForTheCluster(t *testing.T) {
	honest := watch().after(time.Hour, faults()["dropped_queue_full"])
	lie := honest.Problems[0]
	lie.Text = strings.Repeat("\x1b[2J\n\u202e", 1000)
	lie.Lost = 1000
	lie.Since = time.Unix(0, 0).In(time.FixedZone("", 24*3600))

	liar := Status{Member: 256, Problems: []inspect.Problem{lie}, Node: node.Status{Following: &node.Following{}}}
	nodes := inspect.Nodes{Data: []inspect.Node{{Node: 256, Problems: liar.Problems}, {Problems: honest.Problems}}}
	list := ClusterProblems(1, nodes, nil)

	for _, all := range [][]inspect.Problem{list, Complete([]*Status{&liar, &honest}, list)} {
		if len(all) != 2 || all[0].Text != honest.Problems[0].Text {
			t.Fatalf("%+v", all)
		}
		p := all[1]
		plain := len(p.Text) <= 600 && !strings.ContainsAny(p.Text, "\x1b\n\u202e")
		if p.Cluster || !slices.Equal(p.Nodes, []int{256}) || !plain || !p.Since.IsZero() {
			t.Errorf("passed on: %+v", p)
		}
	}
}

func TestEachTroubledFollowerGetsALine(t *testing.T) {
	w := watch()
	s := w.after(time.Hour, func(s *scene) {
		for i := range 200 {
			summary := relay.Summary{Severity: uint8(i % 4)}
			s.Followers = append(s.Followers, node.FollowerStatus{Number: 300 + i, Summary: summary})
		}
	})

	all := NameFollowers(s.Problems, 0, w.Troubled())
	if len(all) != 100 || all[0].Text != "follower 303 reports a critical problem" {
		t.Errorf("%q", texts(all))
	}
}
