package node

import (
	"fmt"
	"runtime"
	"time"

	"github.com/foxmq/foxmq/internal/consensus/event"
)

// extraShare limits the verification of events that decide no round to one part in so many of this machine's time. If several
// nodes share a machine, each takes that part, and more of such events would delay the important ones.
const extraShare = 50

// pace measures how long it takes to verify an event, and tells the driver how far apart events that decide no round must be if
// all members make as many.
func (l *loop) pace() error {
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
	// turn is how long a member waits for another's turn, in ns: longer than the system usually keeps a process waiting.
	turn = int64(8 * time.Millisecond)
	// crowdingEvery is how often the loop checks whether members are to take turns, in ns.
	crowdingEvery = int64(100 * time.Millisecond)
)

// locator is a Transport that knows which peers run on this machine.
type locator interface{ Local(peer int) bool }

// watchCrowding records whether the node shares its machine. It has the driver take turns if all connected members run there and
// outnumber the processors. But members that wait for their disks can do that at the same time.
func (l *loop) watchCrowding(now int64) {
	peers, ok := l.transport.(locator)
	if !ok || now >= l.watched && now < l.watched+crowdingEvery {
		return
	}
	l.watched = now
	local := 0
	for peer, box := range l.node.peers {
		if box.connected && peers.Local(peer) {
			local++
		}
	}
	l.node.shared.Store(local > 0)
	l.driver.SetTurn(0)
	if local == int(l.node.connected.Load()) && local >= runtime.NumCPU() && !l.node.cfg.Syncs {
		l.driver.SetTurn(turn)
	}
}
