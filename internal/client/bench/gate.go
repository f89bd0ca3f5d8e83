package bench

import "sync/atomic"

// gate keeps a publisher at most a window of messages ahead of its subscribers.
type gate struct {
	window  uint64
	copies  int32          // subscribers that receive each message
	arrived []atomic.Int32 // by sequence number modulo window: subscribers reached so far; nil if there is only one
	done    atomic.Uint64  // messages that all subscribers have received
	full    atomic.Bool    // the publisher is waiting
	room    chan struct{}  // capacity 1: wakes the publisher
}

func newGate(window, copies int) *gate {
	g := &gate{window: uint64(window), copies: int32(copies), room: make(chan struct{}, 1)}
	if copies > 1 {
		g.arrived = make([]atomic.Int32, window)
	}
	return g
}

// enter waits until message number seq, counted from 0, may be published, or returns false if stop is closed. Only the
// publisher calls it.
func (g *gate) enter(seq uint64, stop <-chan struct{}) bool {
	for seq-g.done.Load() >= g.window {
		g.full.Store(true)
		if seq-g.done.Load() < g.window {
			break
		}
		select {
		case <-g.room:
		case <-stop:
			return false
		}
	}
	g.full.Store(false)
	select {
	case <-stop:
		return false
	default:
		return true
	}
}

// leave records that a subscriber has received message number seq. A waiting publisher is woken when half of its window
// is free, not for every message.
func (g *gate) leave(seq uint64) {
	if g.arrived != nil {
		slot := &g.arrived[seq%g.window]
		if slot.Add(1) < g.copies {
			return
		}
		slot.Store(0)
	}
	done := g.done.Add(1)
	if g.full.Load() && (done%max(1, g.window/2) == 0) {
		select {
		case g.room <- struct{}{}:
		default:
		}
	}
}
