package interop

import (
	"net/http"
	"time"
)

const (
	// shortestPatience is the least time for which an example waits for a silent node.
	shortestPatience = 5 * time.Second

	maxElections = 6 // for one drain
)

// drainLeader drains the leader's node, and checks that it is also the next leader. Had it waited
// for its lease, the name would have gone to a rival, since those have stayed in line.
//
// If a node stalls, the leader rightly closes its socket, which passes the name on. Such an attempt
// shows nothing, so it is repeated.
func (s *swarm) drainLeader(winner language, node int) {
	for elections := 1; !s.resumesAfterDrain(winner.name+"-leader", node); elections++ {
		if elections == maxElections {
			s.t.Fatalf("the leader in %s has resumed its claim in none of %d attempts", winner.name, elections)
		}

		s.ask(s.Nodes[node], http.MethodDelete, "/v1/drain", nil, nil)
		s.WaitReady(node)
		s.elect(winner, node)
	}
}

// resumesAfterDrain makes one attempt. It ends the test at a failure that no stall can explain.
func (s *swarm) resumesAfterDrain(leader string, node int) bool {
	before := s.awaitLeader()
	if before.Holder != leader || before.Node != node {
		s.t.Logf("%s has not stayed on node %d: %+v", leader, node, before)
		return false
	}

	s.drain(node)

	var after claimRow
	s.await("the next leader", func() bool {
		after = s.claim()
		if after.Holder == "" && after.Waiting == len(s.languages) {
			s.t.Fatalf("%s is back, but waits for a lease", leader)
		}
		return after.Holder != "" && after.Token > before.Token
	})
	if after.Holder == leader {
		return true
	}

	s.t.Logf("%s has not resumed its claim: %s leads", leader, after.Holder)
	if time.Since(s.elected) < shortestPatience {
		s.t.Fatal("the name was passed on before the leader could have given up a node")
	}
	return false
}

// drain waits until a node has sent all its clients away. It uses the API, because foxmq drain
// gives up on a node that stalls.
func (s *swarm) drain(node int) {
	s.ask(s.Nodes[node], http.MethodPost, "/v1/drain?wait=0", nil, nil)
	s.await("the end of the drain", func() bool {
		var progress struct {
			Clients *int
			Problem string
		}
		s.ask(s.Nodes[node], http.MethodGet, "/v1/drain", nil, &progress)
		return progress.Problem == "" && progress.Clients != nil && *progress.Clients == 0
	})
}
