package node

import (
	"context"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/epoch"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/node/checkpoint"
	"github.com/foxmq/foxmq/internal/replica"
)

// role has everything that a member and a follower do differently.
type role interface {
	intake
	outlet
	standing
	duties
}

func newRole(n *Node) role {
	if n.cfg.Follower != 0 {
		return newFollowerRole(n)
	}
	return memberRole{n}
}

// intake is how a node gets events: by gossip, or from a feed.
type intake interface {
	// peerConnected runs on the loop when a member has connected.
	peerConnected(l *loop, slot int, now int64)
	// lost reports whether only a log or a checkpoint can help the driver to decide its round.
	lost(s driver.State, pending uint64) bool
	// hasEnoughLog reports whether to stop reading a peer's log, although the node makes no events.
	hasEnoughLog(r *logReader) bool
	// mayInstall returns an error if the node must not start from this certified state. A follower
	// may wait until it knows.
	mayInstall(ctx context.Context, state checkpoint.Records) error
	// transitionsPause returns when to ask a peer again for transitions, unless there is a sign of
	// one.
	transitionsPause() time.Duration
	// leaveEpoch stops a node that cannot reach the end of its epoch. An error is the disk's.
	leaveEpoch(transitions []epoch.Link) error
}

// outlet is how a node's transactions get into events: its own, or those of a carrier.
type outlet interface {
	// makeRelay creates the node's end of package relay, which its successors take over.
	makeRelay()
	// maySubmit reports whether the node has caught up so far that its pool is emptied.
	maySubmit() bool
	// mayCommand returns an error if the operators' commands never count from this node.
	mayCommand() error
}

// standing is what a node can do for clients.
type standing interface {
	// facts returns the role's part of what the node's health depends on.
	facts(p *driver.Status) roleFacts
	// describe completes a status.
	describe(s *Status)
}

// duties are what a node does besides ordering and applying.
type duties interface {
	// begin is called when the state is loaded. Then tasks run, each on its own goroutine.
	begin()
	tasks() []task

	// The applier calls watch before it passes on a batch of results.
	watch(m *replica.Machine)

	// The loop calls these in each iteration.
	beforeMail(l *loop, now int64)
	afterMail(l *loop, now int64)
	afterOutput(l *loop)

	// feedsOthers reports whether other nodes may depend on this node's feed.
	feedsOthers() bool
	// putsOffCheckpoints reports whether to leave out those that are only due by time.
	putsOffCheckpoints() bool
}

// task runs until ctx is done. An error ends the node.
type task func(ctx context.Context) error
