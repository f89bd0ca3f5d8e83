package node

import (
	"fmt"
	"runtime"
	"time"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// extraShare limits the time spent on verifying extra events, which are not needed to decide a round, to 1/extraShare of the computer's
// processor time. It is small because each node on a computer takes that share, and more extra events would delay the necessary ones.
const extraShare = 50

// calibratePace measures how long it takes to verify an event. From that it sets the driver's shortest interval between extra events (see
// extraShare), assuming that all members make them equally often.
func (l *loop) calibratePace() error {
	e := &event.Event{Seq: 1, BirthRound: 1}
	if err := e.Seal(l.node.domain); err != nil {
		return fmt.Errorf("measure signature verification: %w", err)
	}
	if err := e.Sign(l.node.cfg.Key); err != nil {
		return fmt.Errorf("measure signature verification: %w", err)
	}
	fastest := time.Hour
	for range 8 {
		start := time.Now()
		e.Verify(&l.node.cfg.Key.PublicKey)
		fastest = min(fastest, time.Since(start))
	}
	others := len(l.node.cfg.Keys) - 1
	l.driver.SetPace(extraShare * int64(fastest) * int64(others) / int64(runtime.GOMAXPROCS(0)))
	return nil
}

const (
	// rotationWait is how long a member waits for another member's event when they take turns to make events (rotation), in ns. It is
	// longer than the operating system usually keeps a process waiting.
	rotationWait = int64(8 * time.Millisecond)
	// crowdingEvery is how often the loop checks whether members should make events in rotation, in ns.
	crowdingEvery = int64(100 * time.Millisecond)
)

// locator is a Transport that knows which peers run on the same computer.
type locator interface{ Local(peer int) bool }

// watchCrowding records whether a peer runs on the same computer. If all connected members do, and they outnumber the processors, the
// driver takes turns with them to make events. That is not done if events are synced to disk, because members can then wait for their disks
// in parallel.
func (l *loop) watchCrowding(now int64) {
	peers, ok := l.transport.(locator)
	if !ok || now >= l.crowdingChecked && now < l.crowdingChecked+crowdingEvery {
		return
	}
	l.crowdingChecked = now
	local := 0
	for peer, box := range l.node.peers {
		if box.connected && peers.Local(peer) {
			local++
		}
	}
	l.node.sharesComputer.Store(local > 0)
	l.driver.SetRoundRobinWait(0)
	if local == int(l.node.connected.Load()) && local >= runtime.NumCPU() && !l.node.cfg.Syncs {
		l.driver.SetRoundRobinWait(rotationWait)
	}
}
