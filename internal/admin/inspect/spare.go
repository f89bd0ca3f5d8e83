package inspect

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/foxmq/foxmq/internal/admin/drain"
	"github.com/foxmq/foxmq/internal/bridge"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/gossip/rpc"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/util/container"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// Spare answers the question whether the cluster can do without some members now.
type Spare struct {
	Spare     bool       `json:"spare" jsonschema:"these members and their disks may be lost now"`
	DataOnly  bool       `json:"data_only" jsonschema:"the answer leaves out the quorum, which needs all of fewer than four members"`
	Without   []int      `json:"without" jsonschema:"the nodes that the question is about"`
	Obstacles []Obstacle `json:"obstacles" jsonschema:"the reasons for a no"`
	Notes     []string   `json:"notes" jsonschema:"what else to know, also with a yes"`
}

// Obstacle is a reason why the cluster needs a member.
type Obstacle struct {
	Kind string `json:"kind" jsonschema:"quorum, alone, catching_up, fetching, or backlog, which lasts until the messages are delivered"`
	Text string `json:"text"`
}

// The kinds of obstacles.
const (
	ObstacleQuorum     = "quorum"      // too few other members take part
	ObstacleAlone      = "alone"       // there is no other member
	ObstacleCatchingUp = "catching_up" // too few other members have the state
	ObstacleFetching   = "fetching"    // too few other members have the history yet
	ObstacleBacklog    = "backlog"     // too few other members have a backlog, and none fetches it
)

func (s *Spare) object(kind, format string, args ...any) {
	s.Spare = false
	s.Obstacles = append(s.Obstacles, Obstacle{kind, fmt.Sprintf(format, args...)})
}

func (s *Spare) note(format string, args ...any) {
	s.Notes = append(s.Notes, fmt.Sprintf(format, args...))
}

// Standing is what is known of a member when the question is asked.
type Standing struct {
	Member  int
	Silent  bool   // it has not answered
	Unready string // why it takes no part in consensus; "" if it does
	Fetches string // see Stream.StillFetches

	// Holdings is nil if the member has not reported them, as those of older releases cannot.
	Holdings *history.Holdings
}

// Standings returns the standings of all members without their holdings. The unresponsive members
// are those that the asking node sees lagging, whatever they report.
func Standings(reports Nodes, unresponsive []int) (all []Standing) {
	for _, n := range reports.Data {
		s := Standing{Member: n.Node, Fetches: n.History.StillFetches()}
		switch {
		case !n.Ready && n.Reason != drain.Reason: // a drained member still votes
			s.Unready = "is not ready: " + bridge.Printable(n.Reason, 200)
		case slices.Contains(unresponsive, n.Node):
			s.Unready = "does not keep up"
		}
		all = append(all, s)
	}
	for _, s := range reports.Meta.Silent {
		all = append(all, silentStanding(s.Node))
	}

	slices.SortFunc(all, func(a, b Standing) int { return a.Member - b.Member })
	return all
}

func silentStanding(member int) Standing {
	return Standing{Member: member, Silent: true, Unready: "does not answer"}
}

// Spare asks all members whether the cluster can do without some of them. This node must be a member.
func (c *Cluster) Spare(ctx context.Context, store *history.Store, without, unresponsive []int) Spare {
	// Readiness is asked first. A member that becomes ready in between would otherwise be trusted
	// with the holdings from before it caught up.
	all := Standings(c.reports(ctx, c.cfg.Members.Numbers()), unresponsive)

	pace.Parallel(all, func(i int, s Standing) {
		if s.Silent {
			return
		}
		leaves := slices.Contains(without, s.Member)
		if h, err := store.AskHoldings(ctx, s.Member, leaves); err == nil {
			all[i].Holdings = &h
		} else {
			all[i] = s.withoutHoldings(err, leaves)
		}
	})
	return JudgeSpare(all, without)
}

// withoutHoldings returns the standing of a member that runs, but has failed to report its holdings.
// If it stays, nothing may depend on it. If it leaves, it may still have what the others lack.
func (s Standing) withoutHoldings(err error, leaves bool) Standing {
	if leaves || s.Unready != "" || errors.Is(err, rpc.ErrOlder) {
		return s
	}
	return silentStanding(s.Member)
}

// Self returns the number of this node.
func (c *Cluster) Self() int { return c.cfg.Members.Self() }

// SpareFollower returns the answer about a follower.
func SpareFollower(number int) Spare {
	return Spare{
		Spare: true, Without: []int{number}, Obstacles: []Obstacle{},
		Notes: []string{"a follower has no vote, and no data that the members lack"},
	}
}

// JudgeSpare decides from the standings of all members whether the cluster can do without some.
//
// Data is safe if f+1 of the other members have it, since one of those is correct. So f members
// cannot force a no by claiming to lack something: the correct ones suffice.
func JudgeSpare(all []Standing, without []int) Spare {
	answer := Spare{Spare: true, Without: without, Obstacles: []Obstacle{}, Notes: []string{}}
	size := event.Members(len(all))

	var leaving, others []Standing
	for _, s := range all {
		if slices.Contains(without, s.Member) {
			leaving = append(leaving, s)
		} else {
			others = append(others, s)
		}
	}
	if len(leaving) < len(without) { // such a node cannot ask the members
		answer.object(ObstacleCatchingUp, "it is no member; if it was removed, it stops when the members have its data")
		return answer
	}

	ready := container.Count(others, func(s Standing) bool { return s.Unready == "" })
	copies := min(size.Faulty()+1, len(others))

	answer.DataOnly = size.Faulty() == 0
	if answer.DataOnly {
		answer.note("with fewer than four members the quorum needs them all, so this answer is for the data alone")
	} else if ready < size.Quorum() {
		answer.object(ObstacleQuorum, "the quorum needs %d members, and %d others are ready", size.Quorum(), ready)
	}

	// What a member that is down has on its disk is out of the cluster's reach already.
	leaving = slices.DeleteFunc(leaving, func(s Standing) bool {
		if s.Silent {
			answer.note("member %d does not answer, so its data is not compared", s.Member)
		}
		return s.Silent
	})
	switch {
	case len(leaving) == 0:
	case len(others) == 0:
		answer.object(ObstacleAlone, "no other member has the data")
	case ready < copies:
		answer.object(ObstacleCatchingUp, "%d other members have caught up, and the state needs %d", ready, copies)
	default:
		for _, s := range leaving {
			answer.compareHistory(s, others, copies)
		}
	}

	for _, s := range others {
		if s.Unready != "" {
			answer.note("member %d %s", s.Member, s.Unready)
		} else if s.Holdings == nil {
			answer.note("member %d is judged by its readiness, since an older release compares no histories", s.Member)
		} else if s.Fetches != "" {
			answer.note("member %d %s", s.Member, s.Fetches)
		}
	}
	return answer
}
