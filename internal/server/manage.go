package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/client/embedding"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/replica/timely"
	"github.com/foxmq/foxmq/internal/users/replicated"
)

// ErrRestarted means that an instance has ended during a call, and another one has begun.
var ErrRestarted = errors.New("foxmq: the node has restarted during the call, which may or may not have taken effect")

// Call is the work of a method of the public API.
type Call func(context.Context, *Instance) error

// Manage calls f once the node has its state and its machine level. The context of f also ends when
// the node stops or restarts.
func (s *Server) Manage(ctx context.Context, f Call) error {
	if err := s.AwaitAgreement(ctx); err != nil {
		return err
	}
	i, err := s.nextInstance(ctx, nil)
	if err != nil {
		return err
	}

	running, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		_, _ = s.nextInstance(running, i) // returns when the context ends, too
		cancel()
	}()

	err = f(running, i)

	// A wrapped context.Canceled does not count: it may be the error of the caller's writer.
	canceled := errors.Is(err, context.Canceled) && errors.Unwrap(err) == nil
	if errors.Is(err, node.ErrStopped) || canceled {
		_, stopped := s.nextInstance(ctx, i)
		return cmp.Or(stopped, ErrRestarted)
	}
	return err
}

// ManageOnMember is Manage for what a follower may not do.
func (s *Server) ManageOnMember(ctx context.Context, f Call) error {
	i, err := s.nextInstance(ctx, nil)
	if err != nil {
		return err
	}
	if err := i.onlyOnMembers(); err != nil {
		return err
	}
	return s.Manage(ctx, f)
}

// Change is ManageOnMember for a function that changes the replicated state. The node first catches
// up, so that a cut-off node submits nothing. The commands expire with the deadline of ctx. If the
// call is interrupted, its error says what can still happen.
func (s *Server) Change(ctx context.Context, f Call) error {
	outlook := "nothing was changed"
	err := s.ManageOnMember(ctx, func(ctx context.Context, i *Instance) error {
		if err := cmp.Or(i.broker.CatchUp(ctx), ctx.Err()); err != nil {
			return err
		}

		if err := i.onlyOnAdministrators(); err != nil {
			return err
		}

		ctx = i.broker.WithDeadline(ctx)
		err := f(ctx, i)
		outlook = "the change may have been made, or may still be"
		if timely.Passed(ctx) {
			outlook = "the change may have been made by now, but cannot be made later"
		}
		return err
	})

	interrupted := errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded)
	if interrupted || errors.Is(err, embedding.ErrStopped) {
		return fmt.Errorf("%w; %s", err, outlook)
	}
	return err
}

// ChangeFollowers is Change for the commands about followers. They fail on a node that is
// not ready, so it waits, as other changes do without a quorum.
func (s *Server) ChangeFollowers(ctx context.Context, f Call) error {
	err := s.await(ctx, func(i *Instance) (bool, string) {
		ready, reason := i.node.Ready()
		return ready || i.id.Follower, reason
	})
	if err != nil {
		return err
	}
	return s.Change(ctx, f)
}

// Node returns the part that orders.
func (i *Instance) Node() *node.Host { return i.node }

// Broker returns the part that speaks MQTT.
func (i *Instance) Broker() *broker.Broker { return i.broker }

// Users returns the users that the cluster stores.
func (i *Instance) Users() *replicated.Store { return i.clusterUsers }

// Cluster returns the lists of the whole cluster, such as that of its clients.
func (i *Instance) Cluster() *inspect.Cluster { return i.cluster }

// Queues returns the commands for work queues.
func (i *Instance) Queues() admin.Queues { return admin.Queues{Host: i.node, Broker: i.broker} }

// Unordered returns the commands for the list of unordered topics.
func (i *Instance) Unordered() admin.Unordered {
	return admin.Unordered{Host: i.node, Broker: i.broker, Routes: i.routes}
}

// Backup writes a backup with the backlog of the bridges, and on request with the whole history.
func (i *Instance) Backup(ctx context.Context, to io.Writer, history bool) error {
	return i.backend.Backup(ctx, admin.BackupParts{Backlog: true, History: history}, to)
}

// IsFollower reports whether this node is a follower.
func (i *Instance) IsFollower() bool { return i.id.Follower }
