package clients

import (
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"testing"

	"github.com/foxmq/foxmq/test/kit"
)

// TestAgentsResumeTheirClaims ends the holders' connections. Rivals are in line before the agents
// are back, but must not get their names.
func TestAgentsResumeTheirClaims(t *testing.T) {
	t.Parallel()

	t.Run("after a restart of the only node", func(t *testing.T) {
		s := newSwarm(t, 1)
		s.checkResuming(func(node int) []*kit.Raw {
			s.Terminate(node)
			s.Restart(node)
			s.WaitReady(node)
			return s.startRivals()
		})
	})
	t.Run("on another node", func(t *testing.T) {
		s := newSwarm(t, 2)
		s.checkResuming(func(node int) []*kit.Raw {
			rivals := s.startRivals()
			s.drain(node)
			s.ask(s.Nodes[node], http.MethodDelete, "/v1/drain", nil, nil)
			return rivals
		})
	})
}

// checkResuming lets the agents return on the next node, after evict has put them off theirs. If the
// machine stalls, a name rightly passes on. Such an attempt shows nothing, so it is repeated.
func (s *swarm) checkResuming(evict func(node int) (rivals []*kit.Raw)) {
	const attempts = 4
	s.startAgents("guard")

	for attempt := range attempts {
		node := attempt % len(s.Nodes)
		next := (node + 1) % len(s.Nodes)
		s.witness = s.Nodes[next]
		for _, agent := range languages {
			s.await(func() error { return s.guardsOn(node, agent) })
		}

		s.gates[node].open.Store(false)
		rivals := evict(node)
		s.await(s.allGuardsPause)
		s.gates[next].open.Store(true)

		if !slices.ContainsFunc(languages, func(agent string) bool { return !s.resumes(next, agent) }) {
			return
		}
		for _, rival := range rivals {
			rival.Close()
		}
	}
	s.t.Errorf("a rival has got a name in each of %d attempts", attempts)
}

// startRivals puts a client of the witness in line for each agent's name.
func (s *swarm) startRivals() (rivals []*kit.Raw) {
	for _, agent := range languages {
		rival := s.connect("")
		rival.Subscribe("$foxmq/claim/post/"+agent, 0)
		rival.Expect("PUBLISH")
		rivals = append(rivals, rival)
	}
	return rivals
}

// resumes waits until an agent's name has a holder again, and reports whether that is the agent.
func (s *swarm) resumes(node int, agent string) (resumed bool) {
	s.await(func() error {
		if s.claim("post/"+agent).User == "judge" {
			s.t.Logf("a rival has got the name of %s", agent)
			return nil
		}

		err := s.guardsOn(node, agent)
		resumed = err == nil
		return err
	})
	return resumed
}

// guardsOn checks that an agent holds its own name on a node, and knows it.
func (s *swarm) guardsOn(node int, agent string) error {
	claim := s.claim("post/" + agent)
	if claim.User != agent || claim.Node != node || s.guardToken(agent) != strconv.FormatUint(claim.Token, 10) {
		return fmt.Errorf("%s does not guard on node %d: %+v", agent, node, claim)
	}
	return nil
}

func (s *swarm) allGuardsPause() error {
	for _, agent := range languages {
		if token := s.guardToken(agent); token != "" {
			return fmt.Errorf("%s still guards with the token %s", agent, token)
		}
	}
	return nil
}

// guardToken returns the token that an agent believes it has, or "" if it pauses.
func (s *swarm) guardToken(agent string) string {
	for _, r := range slices.Backward(s.reports()) {
		if r.agent == agent && (r.event == "guards" || r.event == "pauses") {
			return r.detail
		}
	}
	return ""
}
