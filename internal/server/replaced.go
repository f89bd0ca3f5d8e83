package server

import (
	"context"
	"fmt"
	"sync"

	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/status"
	"github.com/foxmq/foxmq/internal/cluster/identity"
	"github.com/foxmq/foxmq/internal/join"
	"github.com/foxmq/foxmq/internal/listener"
	"github.com/foxmq/foxmq/internal/platform"
)

// standBack leaves the follower's key to the later process that uses it. It returns when this one can
// start without ending that: a token has admitted it with a new key, or the other process is gone.
func (s *Server) standBack(ctx context.Context, id *identity.Identity) error {
	s.standsBack.Store(true)
	defer s.standsBack.Store(false)

	key, err := addressbook.NewKey()
	if err != nil {
		return fmt.Errorf("make this follower's key: %w", err)
	}

	joining, stop := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		join.AwaitFreeKey(joining, id.Book(), id.Key)
		stop()
	})
	watching.Go(func() {
		if err := s.answerWhileReplaced(joining, id); err != nil {
			s.log.Warn("the admin listener stays closed while this follower stays out", zap.Error(err))
		}
	})
	a := join.KeepAsking(joining, id, key, s.log)
	stop()
	watching.Wait()

	switch {
	case a != nil:
		s.log.Info("starting again as a new follower, with a key of its own", zap.Int("node", a.Number))
		if err := id.Rekey(key); err != nil {
			return fmt.Errorf("save this follower's key: %w", err)
		}
		if err := id.Admit(a.Number, a.Founding, a.List); err != nil {
			return err
		}
	case ctx.Err() != nil:
		return context.Canceled
	default:
		s.log.Info("starting again, since no other process uses this follower's key any more")
	}
	return id.ClearReplaced()
}

// answerWhileReplaced serves the health checks, the status and the metrics until ctx ends, so that
// operators see why the follower does nothing else.
func (s *Server) answerWhileReplaced(ctx context.Context, id *identity.Identity) (err error) {
	if s.config.Listeners.AdminAddr == "" {
		return nil
	}

	i := &Instance{server: s, config: &s.config, log: s.log, id: id}
	i.listeners, err = listener.OpenCertificates(i.listenerConfig())
	if err != nil {
		return err
	}

	number := id.Self
	read := func() status.Status { return status.Displaced(number, join.ReplacedCause, join.ReplacedRemedy) }
	i.admin, err = i.listenAdmin(admin.Config{
		Addr:    s.config.Listeners.AdminAddr,
		Network: platform.From(ctx).Network,
		Node:    replacedNode{},
		Logger:  s.log.Named("admin"),
		Status:  func() any { return read() },
		Metrics: status.NewCollector(read),
	})
	if err != nil {
		return err
	}

	group, ctx := errgroup.WithContext(ctx)
	i.runListeners(ctx, group)
	return group.Wait()
}

// replacedNode is the admin.Node of a follower that stays out.
type replacedNode struct{}

func (replacedNode) Ready() (bool, string) {
	return false, join.ReplacedCause + "; " + join.ReplacedRemedy
}
func (replacedNode) Index() uint64 { return 0 }
