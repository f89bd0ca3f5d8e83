package node

import (
	"github.com/foxmq/foxmq/internal/util/pace"
)

// Ready reports whether the node can serve clients without restriction; if not, reason says why.
// With Config.Prove, a ready node has applied everything that was ordered before it last joined or
// rejoined consensus, and the cluster orders the commands that it submits.
func (n *Node) Ready() (ready bool, reason string) {
	h := n.health()
	return h.ready, h.reason
}

// Quorum reports whether a command submitted now can be expected to be ordered soon: the node may
// submit, and reaches a supermajority.
func (n *Node) Quorum() bool { return n.abilities().quorum }

// Stalled reports whether nothing more is ordered, because too few members are reached, the log
// cannot be written, or ordering has stopped for good. A starting node that makes no events yet is
// not stalled, unless it serves clients by its EarlyAccess: it may have many ordered transactions
// to apply. Nor is a node whose key another process uses, because the other members continue.
func (n *Node) Stalled() bool { return n.abilities().stalled }

// Admits reports whether a new client may connect, once the node has caught up. The parameter
// embedded is true for a client of the program that embeds the node.
func (h *Host) Admits(embedded bool) bool {
	a := h.Node().abilities()
	if embedded {
		return a.admitsEmbedded
	}
	return a.admits
}

// abilities takes no lock, so hot paths and the pool may call it.
func (n *Node) abilities() abilities {
	var f basicFacts
	n.readBasicFacts(&f)
	return f.abilities()
}

// health takes short locks, and never waits for the loop or the applier.
func (n *Node) health() health {
	var f facts
	n.readFacts(&f)
	return f.health()
}

func (n *Node) readBasicFacts(f *basicFacts) {
	f.driver = n.driverStatus.Load()
	f.verdict = n.verdict.Load()
	f.diskErr = n.diskErr.Load()
	f.refusal = n.refusal()

	f.members = len(n.peers)
	f.needed = n.quorum
	f.connected = int(n.connected.Load())
	if f.driver != nil && f.connected+1 < f.needed { // otherwise these are not worth their time
		f.relayed = n.relayed(f.driver)
		f.decides = n.decisions.recent(n.cfg.Now)
	}

	// A follower starts before it catches up. Read the other way round, its start could seem over.
	f.caughtUp = pace.Closed(n.caughtUp)
	f.started = n.started.Load()
	f.follower = n.cfg.Follower != 0
	f.lacksMemory = n.lacksMemory.Load()

	f.switching = n.switching()
	f.fetches = n.fetcher.fetching.Load() || n.fetcher.readingLog.Load()
	f.outdated = n.lacksState() || n.listIsOld()

	f.dispatches = n.cfg.DispatchesLocally
	n.readStartFacts(f)
}

// refusal returns why the node's state must not be used, or "".
func (n *Node) refusal() string {
	if n.unusable() {
		return n.whyOutside()
	}
	return n.split.refusal()
}

func (n *Node) readFacts(f *facts) {
	n.readBasicFacts(&f.basicFacts)
	if f.driver != nil {
		f.roleFacts = n.role.facts(f.driver)
		f.waited = n.oldestWait()
	}

	f.replayed = n.replayed.Load()
	f.outside = n.whyOutside()
	if progress := n.fetcher.progress.Load(); progress != nil {
		f.transfers = true
		f.transferred = progress.Percent()
	}

	f.lag = n.lagTime()
	f.unapplied = n.backlog.Bytes() > 0
	f.slowDisk = n.slowDisk()
}
