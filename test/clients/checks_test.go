package clients

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/foxmq/foxmq/test/kit"
)

func (s *swarm) number(text string) int64 {
	n, err := strconv.ParseInt(text, 10, 64)
	kit.Must(s.t, err)
	return n
}

// checkSums checks that each transaction took effect once, and that no agent has seen half of one.
func (s *swarm) checkSums() {
	want := map[string]string{}
	total := 0
	for _, agent := range languages {
		sums := s.said(agent, "paid")
		if slices.ContainsFunc(sums, func(sum string) bool { return sum != "0" }) {
			s.t.Errorf("%s has seen the sums %v", agent, sums)
		}
		want["account/"+agent] = strconv.Itoa(-len(sums))
		want["tally/"+agent] = strconv.Itoa(len(s.said(agent, "tallied")))
		total += len(sums)
	}
	want["account/shop"] = strconv.Itoa(total)

	s.t.Logf("%d payments", total)
	got := s.retained("account/#")
	maps.Copy(got, s.retained("tally/#"))
	if !maps.Equal(got, want) {
		s.t.Errorf("the accounts are %v, want %v", got, want)
	}
}

// checkWinners checks that of each task the winner, and no other bidder, says that it has won.
func (s *swarm) checkWinners() {
	believed := map[string]string{}
	for _, agent := range languages {
		for _, task := range s.said(agent, "won") {
			believed[task] += agent
		}
	}

	winners := s.retained("task/#")
	s.t.Logf("%d tasks", len(winners))
	for _, agent := range languages {
		for _, task := range s.said(agent, "bid") {
			if winners[task] == "" || believed[task] != winners[task] {
				s.t.Errorf("%s: the winner is %q, and %q says that it is", task, winners[task], believed[task])
			}
		}
	}
}

// checkPublisher checks that an agent's numbers were each published once, in their order.
func (s *swarm) checkPublisher(agent string) {
	if got, want := s.take("log-"+agent), s.said(agent, "sent"); !slices.Equal(got, want) {
		s.t.Errorf("%s has counted to %d, but published %v", agent, len(want), got)
	}
}

// checkSubscriber checks that an agent has heard each number once and in order, from its first one on.
func (s *swarm) checkSubscriber(agent string) {
	last := map[string]int64{}
	for _, heard := range s.said(agent, "heard") {
		topic, payload, _ := strings.Cut(heard, " ")
		n := s.number(payload)
		if last[topic] != 0 && n != last[topic]+1 {
			s.t.Errorf("%s has heard %d after %d on %s", agent, n, last[topic], topic)
		}
		last[topic] = n
	}

	if n := last["log/judge"]; n != int64(s.counted) {
		s.t.Errorf("%s has heard the judge count to %d, want %d", agent, n, s.counted)
	}
}

// checkWatchdogs checks that each agent has one alarm set, and that none has fired.
func (s *swarm) checkWatchdogs() {
	var timers struct{ Total int }
	s.ask(s.witness, http.MethodGet, "/v1/timers", nil, &timers)
	if fired := s.take("alarms"); len(fired) > 0 || timers.Total != len(languages) {
		s.t.Errorf("%d alarms are set, and those of %q have fired", timers.Total, fired)
	}
}

// oneLeadsOn checks that one agent leads on a node, and that the others wait.
func (s *swarm) oneLeadsOn(node int) error {
	claim := s.claim("leader")
	knows := slices.Contains(s.said(claim.User, "leads"), strconv.FormatUint(claim.Token, 10))
	if !knows || claim.Node != node || claim.Waiting < len(languages)-1 {
		return fmt.Errorf("no agent leads on node %d with the others in line: %+v", node, claim)
	}
	return nil
}

// checkLeaders checks that no leader has begun while another believed that it leads, and that no
// order of a former leader took effect.
func (s *swarm) checkLeaders() {
	leader := ""
	for _, r := range s.reports() {
		switch r.event {
		case "leads":
			if leader != "" && leader != r.agent {
				s.t.Errorf("%s leads with the token %s, but %s has not stopped", r.agent, r.detail, leader)
			}
			leader = r.agent
		case "resigns":
			if leader == r.agent {
				leader = ""
			}
		}
	}

	// All tokens have the same number of digits.
	tokens := slices.Compact(s.take("orders"))
	if len(tokens) < 2 || !slices.IsSorted(tokens) {
		s.t.Errorf("the orders have the tokens %v", tokens)
	}
}

// addJobs publishes more jobs than the workers take at once. Each takes 100 ms.
func (s *swarm) addJobs() {
	for range 2 * len(languages) {
		s.jobs++
		s.retain(fmt.Sprint("jobs/", s.jobs), "100")
	}
}

func (s *swarm) noJobIsLeft() error {
	if queue := s.queue("jobs"); queue.Waiting+queue.InFlight > 0 || queue.Members != len(languages) {
		return fmt.Errorf("the queue has jobs left, or not one worker in each language: %+v", queue)
	}
	return nil
}

// checkJobs checks that each job has a result, and that no worker has run one twice. Another worker
// may have. Only a job that always fails becomes a dead letter.
func (s *swarm) checkJobs() {
	s.retain("jobs/bad", "no number")
	s.await(s.noJobIsLeft)

	if results := s.retained("results/#"); len(results) != s.jobs {
		s.t.Errorf("%d jobs have the results %v", s.jobs, results)
	}
	if dead := s.queue("jobs").Dead; dead != 1 {
		s.t.Errorf("%d jobs are dead letters, want 1", dead)
	}

	for _, agent := range languages {
		began := s.said(agent, "began")
		distinct := slices.Compact(slices.Sorted(slices.Values(began)))
		if len(began) == 0 || len(distinct) < len(began) {
			s.t.Errorf("%s has begun %v", agent, began)
		}
	}
}

// startLongJobs gives each agent a job that lasts through all faults. A second worker in each
// language then waits for these jobs on the last node, which is only restarted.
func (s *swarm) startLongJobs() {
	for i := range languages {
		s.retain(fmt.Sprint("long/", i), "job")
	}
	s.awaitAll("toils")

	s.startPrograms([]string{"mqtts://" + s.Nodes[len(s.Nodes)-1].MQTTS}, "/idle", "toil")
	s.awaitLongJobs(len(languages))
}

// awaitLongJobs waits until all workers are in the queue, and it has only so many jobs, in flight.
func (s *swarm) awaitLongJobs(inFlight int) {
	want := queueRow{Name: "long", Members: 2 * len(languages), InFlight: inFlight}
	s.await(func() error {
		if got := s.queue("long"); got != want {
			return fmt.Errorf("the queue is %+v, want %+v", got, want)
		}
		return nil
	})

	for _, agent := range languages {
		if began := s.said(agent, "toils"); len(began) != 1 {
			s.t.Fatalf("a long job has run twice: the workers in %s have begun %v", agent, began)
		}
	}
}
