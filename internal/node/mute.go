package node

import "github.com/foxmq/foxmq/internal/consensus/driver"

// mute reports whether this node must not send messages. The peers' answers would delay the checkpoint or log that it is reading.
func (l *loop) mute() bool {
	switch l.driver.State() {
	case driver.Active:
		return false
	case driver.Lost:
		return l.node.fetching.Load() || l.node.readingLog.Load()
	}
	return l.node.readingLog.Load()
}

// resyncAfterMute resynchronizes all peers once the node is no longer mute.
func (l *loop) resyncAfterMute(now int64) {
	if !l.silent || l.node.fetching.Load() || l.node.readingLog.Load() {
		return
	}
	l.silent = false
	for peer, box := range l.node.peers {
		if box.connected {
			l.driver.Lost(peer, now)
		}
	}
}

// unmute lets this node receive and send again after it has fetched records or read a log. The node is only muted once a peer's
// answer has begun: no peer may ever answer, and gossip may still bring the missing events.
func (n *Node) unmute() {
	n.fetching.Store(false)
	n.readingLog.Store(false)
	n.wake()
}
