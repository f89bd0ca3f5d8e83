package trial

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/foxmq/foxmq/test/chaos/roam"
	"github.com/foxmq/foxmq/test/chaos/verdict"
	"github.com/foxmq/foxmq/test/kit"
)

// Finish heals the network, waits until everything is delivered, and checks what the clients have seen.
func (s *Trial) Finish() *verdict.Report {
	s.t.Helper()
	s.Network.Heal()
	s.AwaitReady()
	s.drain()
	if s.work != nil {
		s.finishWork()
	}
	s.awaitRest()
	second := time.After(time.Second) // time for duplicates to arrive
	retained := s.retained()
	<-second
	s.stopClients()
	s.receiving.Wait()
	h := s.history()
	h.Retained = retained
	r := h.Judge()
	s.summarize(r)
	if len(r.Findings) > 0 {
		s.t.Logf("findings:\n%s", strings.Join(r.Findings, "\n"))
	}
	if len(r.Faults) > 0 {
		s.t.Errorf("faults:\n%s", strings.Join(r.Faults, "\n"))
	}
	s.AssertSound()
	return r
}

// summarize logs the trial's figures.
func (s *Trial) summarize(r *verdict.Report) {
	s.t.Helper()
	slices.Sort(s.waits)
	s.t.Logf("%d messages acknowledged, %d refused, %d lost; %d wills; %d delivered, of these at QoS 1 %d again, at QoS 2 %d "+
		"again after a kill, %d without DUP; %d shared; %d kills; all nodes ready after %.1fs (median), %.1fs (longest); goodbyes: %v",
		r.Acknowledged, r.Refused, r.Count(verdict.Lost), r.Wills, r.Delivered, r.Repeated, r.Count(verdict.TwiceAfter),
		r.Count(verdict.Unmarked), r.Shared, len(s.killed), s.waits[len(s.waits)/2].Seconds(),
		s.waits[len(s.waits)-1].Seconds(), s.Goodbyes())
}

// AssertSound fails the test if a node has crashed, has found that the nodes' states differ, or accuses a peer of misbehaving.
func (s *Trial) AssertSound() {
	s.t.Helper()
	for _, i := range s.Present() {
		status := s.AwaitStatus(i)
		if n := status.Node.Disputes; n > 0 {
			s.t.Fatalf("node %d has seen %d votes that disagree about the state", i, n)
		}
		for _, p := range status.Peers {
			if p.Malformed+p.Breaches > 0 || p.KeptAway > 0 {
				s.t.Fatalf("node %d reports a misbehaving peer: %+v", i, p)
			}
		}
	}
	for i := range s.Nodes { // former members too
		for _, line := range s.Log(i) {
			if slices.ContainsFunc(unsound, func(text string) bool { return strings.Contains(line, text) }) {
				s.t.Fatalf("node %d logged %q", i, line)
			}
		}
	}
}

// unsound lists the texts that a node logs if it crashes or its state differs. Counters are not enough, as a restart resets them.
var unsound = []string{"panic:", "fatal error:", "members disagree about the state", "the state differs from that of the other members"}

// drain stops the publishers, and waits until the subscribers have received every message that the cluster acknowledged. Package verdict
// later lists any messages that are still missing.
func (s *Trial) drain() {
	s.t.Helper()
	for _, p := range s.publishers {
		p.Finish()
	}
	ended := make(chan struct{})
	go func() {
		s.publishing.Wait()
		close(ended)
	}()
	select {
	case <-ended:
	case <-time.After(kit.Patience):
		s.describe()
		s.t.Fatalf("publishers still wait for answers after %v", kit.Patience)
	}
	promised := s.promised()
	if !kit.Comes(kit.Patience, func() bool { return s.received(promised) }) {
		s.describe()
		s.t.Errorf("subscribers still wait for messages after %v", kit.Patience)
	}
}

// promised returns all messages that every subscriber must receive.
func (s *Trial) promised() (all []verdict.Message) {
	for p, publisher := range s.publishersAndWills() {
		for n := range publisher.Sent {
			if publisher.Sent[n].Promised() {
				all = append(all, verdict.Message{Publisher: uint16(p), Number: uint32(n)})
			}
		}
	}
	return all
}

// received reports whether each message has reached every subscriber and at least one member of the shared subscription.
func (s *Trial) received(messages []verdict.Message) bool {
	for _, m := range messages {
		has := func(r *roam.Subscriber) bool { return r.Has(m) }
		lacks := func(r *roam.Subscriber) bool { return !r.Has(m) }
		if slices.ContainsFunc(s.subscribers, lacks) || !slices.ContainsFunc(s.members, has) {
			return false
		}
	}
	return true
}

func (s *Trial) history() verdict.History {
	h := verdict.History{
		Killed: func(c verdict.Conn) bool { return s.killed[c] }, Publishers: s.publishersAndWills(), Steady: s.config.Stay,
	}
	for _, r := range s.subscribers {
		h.Subscribers = append(h.Subscribers, r.History())
	}
	for _, r := range s.members {
		h.Members = append(h.Members, r.History())
	}
	return h
}

// publishersAndWills returns the publishers' records of their messages, followed by the records of their wills.
func (s *Trial) publishersAndWills() (all []verdict.Publisher) {
	for _, p := range s.publishers {
		all = append(all, p.History())
	}
	for _, p := range s.publishers {
		all = append(all, p.Wills())
	}
	return all
}

// retained returns the retained messages of each node, by topic.
func (s *Trial) retained() []map[string]verdict.Message {
	s.t.Helper()
	topics := map[string]bool{}
	for _, p := range s.publishersAndWills() {
		for _, sent := range p.Sent {
			if sent.Topic != "" && sent.Promised() {
				topics[sent.Topic] = true
			}
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), kit.Patience/4)
	defer cancel()
	all := make([]map[string]verdict.Message, len(s.Present()))
	var asking sync.WaitGroup
	for i, node := range s.Present() {
		asking.Go(func() {
			var err error
			if all[i], err = roam.Retained(ctx, s.Nodes[node].MQTT, s.load, len(topics)); err != nil {
				s.t.Errorf("node %d: %v", node, err)
			}
		})
	}
	asking.Wait()
	return all
}
