package clients

import (
	"fmt"
	"maps"
	"net/http"
	"testing"
	"time"
)

// TestAgentsSurviveFaults runs all calls of all clients at once, while one node after another fails.
// The gates put all agents on the node that fails next.
func TestAgentsSurviveFaults(t *testing.T) {
	t.Parallel()
	s := newSwarm(t, 4)
	s.createQueue("jobs", "jobs/#")
	s.createQueue("long", "long/#")
	s.createQueue("orders", "orders/leader")
	s.createQueue("alarms", "alarm")
	for _, agent := range languages {
		s.createQueue("log-"+agent, "log/"+agent)
	}

	s.retain("agents/judge", "ready")
	s.startAgents(
		"pay", "tally", "bid", "win", "count", "listen", "register", "watch", "lead", "guard", "work", "postpone",
		"toil")
	s.startLongJobs()
	s.awaitHealth(0)
	s.count()

	restart := func(node int) { s.Restart(node) }
	terminate := func(node int) { s.Terminate(node) }
	for i, f := range []fault{
		{"drain and restart", s.drainAndTerminate, restart},
		{"restart", terminate, restart},
		{"drain and restart", s.drainAndTerminate, restart},
		{"restart", terminate, restart},
		{"kill", s.loseAnswersAndKill, restart},
		{"freeze", s.Pause, s.Resume},
		{"cut", s.cut, s.heal},
	} {
		s.survive(f, i%len(s.Nodes))
	}

	s.checkJobs()
	s.retain("stop", "now")
	s.awaitAll("done-pay", "done-tally", "done-bid", "done-win", "done-count")

	s.awaitLongJobs(0)
	s.checkSums()
	s.checkWinners()
	s.checkLeaders()
	s.checkWatchdogs()
	for _, agent := range languages {
		s.checkPublisher(agent)
		s.checkSubscriber(agent)
		s.checkReads(agent)
	}
}

type fault struct {
	name       string
	begin, end func(node int)
}

// survive makes the agents' node fail, and checks them on the next one.
func (s *swarm) survive(f fault, node int) {
	s.t.Logf("%s of node %d", f.name, node)
	next := (node + 1) % len(s.Nodes)
	s.witness = s.Nodes[next]
	ghost := s.startGhost()
	s.addJobs()

	// The ghost goes, and the judge counts, while no agent can hear of it.
	s.gates[node].open.Store(false)
	f.begin(node)
	ghost.Close()
	s.awaitGhostGone()
	s.count()

	// Holders must stop although no healthy node can tell them to.
	s.await(s.allGuardsPause)

	s.gates[next].open.Store(true)
	s.awaitHealth(next)

	// A node that returns still has what the agents left behind, and has it ordered now.
	f.end(node)
	s.WaitReady(node)
	s.awaitHealth(next)
	s.awaitLongJobs(len(languages))
}

// awaitHealth waits until every role of every agent works on a node.
func (s *swarm) awaitHealth(node int) {
	s.awaitSince(len(s.reports()), "paid", "tallied", "bid", "sent", "heard", "guards", "postponed")
	s.await(func() error { return s.oneLeadsOn(node) })
	s.await(s.allAreRegistered)
	s.await(s.watchersAreRight)
}

func (s *swarm) drainAndTerminate(node int) {
	s.drain(node)
	s.Terminate(node)
}

func (s *swarm) drain(node int) {
	s.ask(s.Nodes[node], http.MethodPost, "/v1/drain?wait=0", nil, nil)
	s.await(func() error {
		var progress struct{ Clients *int }
		s.ask(s.Nodes[node], http.MethodGet, "/v1/drain", nil, &progress)
		if progress.Clients == nil || *progress.Clients > 0 {
			return fmt.Errorf("node %d still has clients", node)
		}
		return nil
	})
}

// loseAnswersAndKill leaves the agents with messages that took effect, but got no answer.
func (s *swarm) loseAnswersAndKill(node int) {
	s.gates[node].mute.Store(true)
	time.Sleep(time.Second) // longer than the agents pause
	s.Kill(node)
	s.gates[node].mute.Store(false)
}

// cut separates a node from the others. It still answers pings, and admits clients.
func (s *swarm) cut(node int) {
	s.Network.Partition(node)
	s.gates[node].open.Store(true)
}

func (s *swarm) heal(node int) {
	s.gates[node].open.Store(false)
	s.Network.Heal()
}

// TestALongJobRunsOnce gives each agent a job that blocks its thread for 30 seconds, which is six
// times the keep alive. That costs it neither the job, nor its claim, nor its owned value.
func TestALongJobRunsOnce(t *testing.T) {
	t.Parallel()
	s := newSwarm(t, 1)
	s.createQueue("jobs", "jobs/#")
	s.startAgents("register", "guard", "work")
	s.awaitAll("guards", "done-work")
	s.await(s.allAreRegistered)

	s.createQueue("registry", "agents/#")
	holders := s.retained("$foxmq/holder/#")
	for i := range languages {
		s.retain(fmt.Sprint("jobs/", i), "30000")
	}
	s.awaitAll("began")
	s.await(s.noJobIsLeft)

	results := s.retained("results/#")
	for _, agent := range languages {
		began := s.said(agent, "began")
		if len(began) != 1 || results["results/"+began[0]] != agent {
			t.Errorf("%s has begun %q, and the results are %v", agent, began, results)
		}
	}
	if now := s.retained("$foxmq/holder/#"); !maps.Equal(now, holders) {
		t.Errorf("the holders were %v, and are %v", holders, now)
	}
	if changes := s.take("registry"); len(changes) > 0 {
		t.Errorf("owned values have changed: %q", changes)
	}
}
