package trial

import (
	"maps"
	"slices"
	"time"

	"github.com/foxmq/foxmq/test/chaos/roam"
	"github.com/foxmq/foxmq/test/kit"
	"github.com/foxmq/foxmq/test/kit/cluster"
)

// catchUpWithin is how long a node may take to become ready. It is long because a node may have to
// verify minutes of lost history.
const catchUpWithin = 5 * kit.Patience

// AwaitReady waits until all nodes are ready, and logs the reasons that they give for not
// being ready.
func (s *Trial) AwaitReady() {
	s.t.Helper()
	start := time.Now()
	for _, i := range s.Present() {
		last := ""
		s.within(catchUpWithin, "all nodes are ready", func() bool {
			ready, reason := s.Ready(i)
			if reason != last && !ready {
				s.Logf("node %d: %s", i, reason)
			}
			last = reason
			if !s.Nodes[i].Alive() {
				s.t.Fatalf("node %d has ended", i)
			}
			return ready
		})
	}
	if last := len(s.outages) - 1; last >= 0 && s.outages[last].to.IsZero() {
		s.outages[last].to = time.Now()
	}
	s.waits = append(s.waits, time.Since(start))
	s.Logf("all ready after %.3fs", time.Since(start).Seconds())
}

// AwaitProgress waits until each publisher gets an acknowledgement for a new message. If nodes are
// given, it waits only for the publishers that started on them.
func (s *Trial) AwaitProgress(on ...int) {
	s.t.Helper()
	start, sent := time.Now(), map[*roam.Publisher]int{}
	for _, p := range s.from(on) {
		sent[p], _ = p.Count()
	}
	for p, number := range sent {
		s.Until("a new message is acknowledged", func() bool { return p.Passed(number) })
	}
	s.Logf("new messages are acknowledged after %.3fs %v", time.Since(start).Seconds(), on)
}

// from returns the publishers that started on the given nodes, or all publishers if no node
// is given.
func (s *Trial) from(nodes []int) []*roam.Publisher {
	return slices.DeleteFunc(slices.Clone(s.crowd.Publishers), func(p *roam.Publisher) bool {
		return len(nodes) > 0 && !slices.Contains(nodes, p.Home())
	})
}

// AssertStalls fails the test if a publisher on the given nodes gets an acknowledgement while f
// runs. It waits for those in transit first.
func (s *Trial) AssertStalls(f func(), on ...int) {
	s.t.Helper()
	time.Sleep(500 * time.Millisecond)
	before := map[*roam.Publisher]int{}
	for _, p := range s.from(on) {
		_, before[p] = p.Count()
	}
	f()
	for p, was := range before {
		if _, answered := p.Count(); answered > was {
			s.t.Errorf("on node %d %d messages were answered without a quorum", p.Home(), answered-was)
		}
	}
}

// AwaitAncient waits until all events that a node may have lost are too old to matter to consensus.
// A node that has lost events with its disk counts as faulty until then.
func (s *Trial) AwaitAncient() {
	s.t.Helper()
	target := uint64(0)
	for _, i := range s.Present() {
		if status, err := s.Status(i); err == nil {
			target = max(target, status.Node.Round+cluster.AncientRounds)
		}
	}
	behind := func(i int) bool { return s.AwaitStatus(i).Node.Round < target }
	s.Until("lost events are ancient", func() bool { return !slices.ContainsFunc(s.Present(), behind) })
	s.Logf("lost events are ancient")
}

// AwaitOneStream fails if two stream hashes differ at the same index. It polls until it has seen
// each node at an index at which it has also seen the first one. Clients may publish meanwhile.
func (s *Trial) AwaitOneStream() {
	s.t.Helper()
	nodes, compared := s.Present(), map[int]bool{}
	seen := map[uint64]map[int]string{} // the hashes so far, by stream index and node
	s.Until("the nodes' streams can be compared", func() bool {
		for _, i := range nodes {
			mark := s.AwaitStatus(i).Node.Stream
			hashes := map[int]string{i: mark.Hash}
			maps.Copy(hashes, seen[mark.Index]) // an earlier hash of the same node stays, so that it is compared too
			seen[mark.Index] = hashes
			for other, hash := range hashes {
				if hash != mark.Hash {
					s.t.Fatalf("the streams of nodes %d and %d differ at index %d: %s, %s",
						i, other, mark.Index, mark.Hash, hash)
				}
				if _, ok := hashes[nodes[0]]; ok {
					compared[other] = true
				}
			}
		}
		return len(compared) == len(nodes)
	})
}

// awaitRest waits until everything is ordered, and all nodes are at the same position of the
// same stream.
func (s *Trial) awaitRest() {
	s.t.Helper()
	s.Until("all nodes are at the end of one stream", func() bool {
		ends := map[uint64]bool{}
		for _, i := range s.Present() {
			status, err := s.Status(i)
			if err != nil || status.Node.PoolCount > 0 {
				return false
			}
			ends[status.Node.Stream.Index] = true
		}
		return len(ends) == 1
	})
	s.AwaitOneStream()
}

// AwaitStatus polls a node's /status until it answers.
func (s *Trial) AwaitStatus(node int) (status cluster.Status) {
	s.t.Helper()
	s.Until("a node answers /status", func() bool {
		var err error
		status, err = s.Status(node)
		return err == nil
	})
	return status
}

// Until waits until the condition holds.
func (s *Trial) Until(what string, holds func() bool) {
	s.t.Helper()
	s.within(kit.Patience, what, holds)
}

func (s *Trial) within(patience time.Duration, what string, holds func() bool) {
	s.t.Helper()
	if !kit.Comes(patience, holds) {
		s.describe()
		s.t.Fatalf("waited %v until %s", patience, what)
	}
}
