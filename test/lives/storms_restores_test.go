package lives

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/identity"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/node/backup"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/test/chaos/verdict"
)

// The storms in this file take the whole cluster back in time. They interrupt the clients, which
// would otherwise see their sessions go back too. The sleeper must still get all that was
// acknowledged before that time.

// known returns the publishers' records, once all that is acknowledged in them is synced on
// every node.
func (s *storm) known() []verdict.Publisher {
	records := s.clients.crowd.History().Publishers
	s.sleep(time.Second + 10*s.network.delay)
	return records
}

// restartAll starts members and followers in a random order, while faults strike.
func (s *storm) restartAll(members, followers []*host, faults int) {
	for _, h := range slices.Concat(members, followers) {
		unlock, late := h.lock(), between(s.rng, 0, pick(s.rng, 0, time.Second, 3*time.Second))
		s.running.Go(func() {
			defer unlock()
			s.sleep(late)
			h.start()
		})
	}
	s.mayForget, s.moments = 0, []string{"starting node", "starting again", epochBegun}
	s.addFaults(faults, members)
	s.running.Wait()
}

// judgeRestored waits until the cluster has recovered, and judges the interrupted clients.
func (s *storm) judgeRestored(known []verdict.Publisher) {
	for _, h := range s.hosts {
		h.copy = "" // of another past
	}
	s.awaitAll("all members are ready", s.present(), (*host).ready)
	s.awaitReconnected()
	s.awaitReady()
	s.clients.finish(known...)
}

// restoreCopies restores all nodes from copies of different times. One node may have no copy. Or it
// keeps its data and stays away, until the operators have let the others go on without it.
func (s *storm) restoreCopies() {
	hosts := shuffled(s.rng, s.present())
	var lost, away []*host
	if len(hosts) >= 4 {
		switch s.rng.IntN(4) {
		case 0:
			lost = hosts[:1]
		case 1:
			away = hosts[:1]
		}
	}
	copied := hosts[len(lost)+len(away):]
	var known []verdict.Publisher
	for i, h := range copied {
		if i == len(copied)-1 {
			known = s.known()
		}
		h.takeCopy()
		s.sleep(between(s.rng, 0, pick(s.rng, 0, time.Second, 2*time.Second)))
	}
	if len(away) > 0 && s.rng.IntN(4) > 0 {
		s.awaitCheckpoint(away[0]) // so that it cannot get back to the state of the copies
	}
	s.logf("%v are restored from copies; without one: %v, away: %v", copied, lost, away)
	followers := s.drawFollowers()
	s.kill(slices.Concat(hosts, followers)...)
	s.clients.stop()
	s.lostTimes = true
	for _, h := range copied {
		h.rollBack()
	}
	for _, h := range lost {
		h.wipe()
	}
	before := copied[0].epoch()
	s.restartAll(slices.Concat(lost, copied), followers, pick(s.rng, 0, 0, 1, 2))
	for _, absent := range away {
		s.goOnWithout(copied)
		s.logf("%s is back", absent)
		absent.start()
	}
	s.judgeRestored(known)

	// On other systems, a node cannot tell that its directory is a copy.
	if runtime.GOOS == "linux" && copied[0].epoch() == before {
		s.fatalf("the members go on in epoch %d, although they may have lost events that they signed in it", before)
	}
}

// awaitCheckpoint waits until a node has probably written another checkpoint.
func (s *storm) awaitCheckpoint(h *host) {
	const every, margin = 32, 4 // rounds
	var target uint64
	s.await("a checkpoint is written", readyWithin, func() error {
		st, err := h.status()
		if err != nil {
			return err
		}
		if target = cmp.Or(target, (st.Node.Round/every+1)*every+margin); st.Node.Round < target {
			return fmt.Errorf("%s is at round %d", h, st.Node.Round)
		}
		return nil
	})
}

// goOnWithout is the operators' word that these members shall not wait for the others.
func (s *storm) goOnWithout(hosts []*host) {
	s.sleep(10 * time.Second) // until the members have found each other again
	s.await("the members go on without the absent one", readyWithin, func() (err error) {
		for _, h := range hosts {
			if problem := h.ready(); problem != nil {
				_, _ = h.request("POST /v1/found", nil) // fails if the node does not wait
				err = problem
			}
		}
		return err
	})
}

// restoreBackup restores one backup on all nodes, as foxmq backup and foxmq restore do.
func (s *storm) restoreBackup() {
	known, hosts := s.clients.crowd.History().Publishers, s.present()
	var file []byte
	s.await("a backup is made", readyWithin, func() (err error) {
		file, err = pick(s.rng, hosts...).request("GET /v1/backup?backlog=true", nil)
		return err
	})
	s.sleep(between(s.rng, 0, 3*time.Second))
	s.logf("a backup is restored")
	followers := s.drawFollowers()
	s.kill(slices.Concat(hosts, followers)...)
	s.clients.stop()
	newDisks := s.rng.IntN(3) > 0
	s.lostTimes = s.lostTimes || newDisks || s.level < level.RestorePoints
	for _, h := range hosts {
		if newDisks && s.rng.IntN(2) == 0 {
			h.wipe()
		}
		h.restore(file)
	}
	s.restartAll(hosts, followers, pick(s.rng, 0, 0, 1, 2))
	s.judgeRestored(known)
}

// restore restores a backup on a host whose node does not run.
func (h *host) restore(file []byte) {
	b, err := backup.Open(bytes.NewReader(file))
	h.life.check(err)
	b.Now = func() time.Time { return time.Now().Add(time.Duration(h.skew.Load())) }

	id, err := identity.Load(&identity.Config{Dir: h.dir, DataDir: h.dataDir()})
	h.life.check(err)
	r, err := store.Replace(id.DataDir)
	h.life.check(err)
	_, err = b.Restore(r, id, false)
	h.life.check(errors.Join(err, r.Close()))
}

var blackoutFault = faultKind{
	"blackout", false, func(f *fault) { f.takeDown(f.hosts, func(h ...*host) { f.losePower(f.rng, h...) }) },
}

// blackout takes the power from all members and some followers while they order a message. With
// --durability=sync the clients notice only a pause.
func (s *storm) blackout() {
	hosts, followers := s.present(), s.drawFollowers()
	all := slices.Concat(hosts, followers)
	if s.options.Durability == "sync" {
		s.addFaults(s.rng.IntN(2), hosts)
		s.awaitWrite()
		(&fault{s, s.newRand(), all, between(s.rng, 0, 2*time.Second)}).strike(blackoutFault)
		return
	}
	known := s.known()
	s.awaitWrite()
	s.logf("blackout of %v", all)
	defer s.rewind()()
	s.lostTimes = true
	s.losePower(s.rng, all...)
	s.clients.stop()
	s.restartAll(hosts, followers, 0) // all must be back within 10 s, or nothing is promised
	s.judgeRestored(known)
}

// rewind notes that all members may lose events that followers have. Such a follower has another
// state than the members until it starts afresh. Call settled when the cluster has recovered.
func (l *life) rewind() (settled func()) {
	l.rewound.Store(true)
	l.rewinding.Store(true)
	return func() { l.rewinding.Store(false) }
}

// awaitWrite waits until shortly after the next message has been published.
func (s *storm) awaitWrite() {
	p := s.clients.crowd.Publishers[0]
	before, _ := p.Count()
	for sent, began := before, time.Now(); sent == before; sent, _ = p.Count() {
		if time.Since(began) > 2*readyWithin {
			s.describe()
			s.fatalf("a publisher cannot send")
		}
		s.sleep(10 * time.Millisecond)
	}
	s.sleep(between(s.rng, 0, 12*s.network.delay))
}
