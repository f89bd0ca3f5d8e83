package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/node/checkpoint"
	"github.com/foxmq/foxmq/internal/node/relay"
	"github.com/foxmq/foxmq/internal/replica"
)

// Errors of Run on a follower. It also returns the follower.Refusal that says why it was removed.
var (
	// ErrDead: the members have declared it dead. The caller must start the node again.
	ErrDead = relay.ErrDead
	// ErrReplaced: a later process has its key. The caller must not take it back from that one.
	ErrReplaced = relay.ErrReplaced
)

// NumberError ends Run if Config.Follower is wrong. The caller must start again with Number.
type NumberError struct{ Number int }

func (e *NumberError) Error() string {
	return fmt.Sprintf("the cluster knows this follower by another number, %d", e.Number)
}

// ErrFollower is a follower's answer to an operator's command.
var ErrFollower = errors.New("this node is a follower; ask a member")

// followerRole is the role of a node that decides the rounds and serves clients, but makes no
// events and has no vote (docs/internals/decisions/0019-followers.md).
type followerRole struct {
	*Node
	feeds  feedReader
	losses *losses
	named  bool // it has submitted its host's name; only watch uses this

	checkedUnder *replica.Trust // the rules that correctInvitation has dealt with
}

func newFollowerRole(n *Node) *followerRole {
	return &followerRole{Node: n, feeds: feedReader{node: n, relayed: true}, losses: newLosses(n)}
}

// Relay returns a follower's view of the members, or nil on a member.
func (h *Host) Relay() *relay.Follower { return h.relay }

func (n *followerRole) peerConnected(l *loop, slot int, _ int64) {
	n.relay.Connected(slot)
	n.losses.connected(slot, l.driver.Tips(slot))
}

func (n *followerRole) lost(_ driver.State, pending uint64) bool {
	return n.fetcher.lostAtRound.Load() == pending && !n.lacksMemory.Load()
}

// hasEnoughLog ends a log at the index that the members had when it began. Nobody judges its sender,
// so that one must not take the feeder's place.
func (n *followerRole) hasEnoughLog(r *logReader) bool {
	r.goal = cmp.Or(r.goal, n.relay.Highest())
	reached := r.goal > 0 && n.Index() >= r.goal && r.pending > r.begin
	return reached || n.lacksMemory.Load()
}

func (n *followerRole) mayInstall(ctx context.Context, state checkpoint.Records) error {
	if err := n.checkFits(ctx, state); err != nil {
		return err
	}
	if n.hasNothing() {
		return nil
	}
	return n.losses.awaitRuledOut(ctx)
}

// hasNothing reports whether this follower has neither data nor events, so that it cannot be ahead.
func (n *followerRole) hasNothing() bool {
	return n.recovered.Empty && n.driverStatus.Load().Kept == 0
}

func (n *followerRole) makeRelay() {
	s := n.shared
	s.relay = relay.NewFollower(relay.FollowerConfig{
		Key:     n.cfg.Key,
		Pool:    s.pool,
		Busy:    func() bool { return s.present.Load().health().busy },
		Logged:  s.loggedBytes.Load,
		Changed: s.relayNews.Raise,
		Log:     n.cfg.Logger,
	})
}

// maySubmit reports whether this follower's start has been applied, and under the right number.
func (n *followerRole) maySubmit() bool { return n.started.Load() }

func (*followerRole) mayCommand() error { return ErrFollower }

func (n *followerRole) facts(*driver.Status) roleFacts {
	return roleFacts{
		lost:       n.fetcher.lost(),
		fewServe:   n.relay.Serving() <= n.ballots.Faults,
		mayBeAhead: n.losses.possible() > n.ballots.Faults,
		feedLag:    int64(n.relay.Lag()),
	}
}

func (n *followerRole) describe(s *Status) {
	s.State = "following"
	s.Following = &Following{Number: n.number(), Started: n.maySubmit(), Feeder: n.relay.Feeder()}
	s.Following.Lacks = n.relay.Lacks()
	s.Following.Overrun = n.relay.Overrun()
	s.Level = LevelStatus{Level: n.Level(), Speaks: n.cfg.Highest}
	for i := range s.Peers {
		s.Peers[i].Speaks = 0 // only members ask each other
	}

	if own, err := n.entry(); err == nil {
		s.Deaths = own.Deaths
	}
	if n.lacksMemory.Load() {
		s.Withdrawn = tooLittleMemory
	}
}

// entry returns this node's entry in the table of followers, or why it has none.
func (n *followerRole) entry() (replica.Follower, error) {
	return n.applied.Followers.Load().ByKey(follower.KeyOf(&n.cfg.Key.PublicKey))
}

func (n *followerRole) tasks() []task {
	tasks := []task{n.runRelay, n.watchEpochs, n.watchMemory}
	for slot := range n.peers {
		tasks = append(tasks, func(ctx context.Context) error { return n.losses.watch(ctx, slot) })
	}
	return tasks
}

// opener is the Transport of a follower.
type opener interface {
	Open(ctx context.Context, peer int, request []byte) (io.ReadWriteCloser, error)
	ProcessorWait(peer int) time.Duration
}

func (n *followerRole) runRelay(ctx context.Context) error {
	members, ok := n.transport.(opener)
	if !ok {
		return errors.New("a follower needs a transport that opens streams")
	}

	return n.relay.Run(ctx, relay.Epoch{
		Number:  n.epoch,
		Domain:  n.domain,
		Members: membership.Numbers(n.list.Members),
		Open:    members.Open,
		Link:    n.transport.Link,
		Wait:    members.ProcessorWait,
		Votes:   n.voter.receive,
		Feed:    n.feeds.follow,
	})
}

// watch follows this node's start. Only a state with that start is recent enough to tell the
// node's number: the key may have had another one before.
func (n *followerRole) watch(m *replica.Machine) {
	n.relay.Watch(m.Index(), m.Followers())
	started := n.relay.Started()
	if started {
		n.announceHost(m)
		n.correctInvitation(m)
	}
	if started == n.started.Load() {
		return
	}

	if own, err := n.entry(); err == nil && own.Number != n.number() {
		n.fail(&NumberError{own.Number})
		return
	}
	n.started.Store(started)

	// The start has no result of its own, and only such a result tells the broker the cluster's
	// time. If no proof can be submitted, other commands are waiting and do that.
	if started && !n.submitProof(false) {
		n.noteOrdered()
	}
	n.wake()
}

// putsOffCheckpoints leaves the processor and the disk to a feed that is late. Members do not wait
// for a follower, and no peer needs its checkpoints.
func (n *followerRole) putsOffCheckpoints() bool { return n.relay.Lags() }

// A follower has none of the members' duties.

func (*followerRole) begin()                  {}
func (*followerRole) beforeMail(*loop, int64) {}
func (*followerRole) afterMail(*loop, int64)  {}
func (*followerRole) afterOutput(*loop)       {}
func (*followerRole) feedsOthers() bool       { return false }
