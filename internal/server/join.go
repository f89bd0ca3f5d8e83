package server

import (
	"context"
	"errors"
	"fmt"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/cluster/identity"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/gossip"
	"github.com/foxmq/foxmq/internal/join"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// joinAtStart has a new follower admitted. One that has joined before starts without asking, unless
// its token names later members than it knows: the ones that it knows may all be gone.
func (s *Server) joinAtStart(ctx context.Context, id *identity.Identity) error {
	if id.Replaced() {
		return s.standBack(ctx, id)
	}

	token, err := id.Token()
	if err != nil && id.Joined() {
		join.WarnOfToken(s.log, err)
		return nil
	}
	if token == nil {
		return err
	}
	if id.Joined() {
		if known, _ := id.Expected(); known.Number >= token.ListNumber {
			return nil
		}
	}

	if err := id.MakeKey(); err != nil {
		return fmt.Errorf("make this follower's key: %w", err)
	}
	a, err := join.Ask(ctx, id, token, s.log)
	if _, refused := errors.AsType[follower.Refusal](err); refused && id.Joined() {
		return nil // its earlier admission may still hold
	}
	if err != nil {
		return join.ExplainRefusal(err)
	}
	return id.Admit(a.Number, a.Founding, a.List)
}

// joinAgain has a follower admitted that the members no longer know. Without a token it returns the
// cause. The old data stays in place unless the members agree.
func (s *Server) joinAgain(ctx context.Context, id *identity.Identity, cause error) error {
	token, err := id.Token()
	if token == nil {
		return errors.Join(cause, err)
	}

	s.log.Warn("this follower is no longer admitted; using its token again", zap.Error(cause))
	a, err := join.Ask(ctx, id, token, s.log)
	if err != nil {
		return join.ExplainRefusal(err)
	}
	if err := s.setAside(id.DataDir, node.ErrPast); err != nil {
		return err
	}
	return id.Admit(a.Number, a.Founding, a.List)
}

var errFollowerRemoved = hint.With(fmt.Errorf("%w, or its invitation was revoked", membership.ErrRemoved),
	"it can join again with a valid token: --join")

// prepareFollowerRestart is prepareRestart for a follower.
func (s *Server) prepareFollowerRestart(ctx context.Context, id *identity.Identity, err error) (again bool, _ error) {
	wrong, renumbered := errors.AsType[*node.NumberError](err)
	earlier, wentBack := errors.AsType[*node.ListError](err)
	later, stranded := errors.AsType[*join.StrandedError](err)
	removed := errors.Is(err, gossip.ErrRemoved) || errors.Is(err, follower.ErrRemoved) ||
		errors.Is(err, follower.ErrRevoked)

	switch {
	case renumbered:
		s.log.Info("starting again, with the number that the cluster has for this follower",
			zap.Int("node", wrong.Number))
		err = id.Renumber(wrong.Number)
	case wentBack:
		s.log.Warn("starting again, with the members of the restored cluster", zap.Error(err))
		list := *earlier.List
		list.Members = id.Locate(list.Members)
		err = id.Admit(id.Self, id.Founding, &list)
	case stranded:
		s.log.Info("starting again, with the members that the token leads to", zap.Uint64("list", later.List.Number))
		err = id.Admit(id.Self, id.Founding, later.List)
	case errors.Is(err, node.ErrReplaced), errors.Is(err, gossip.ErrReplaced):
		s.log.Warn("a copy of this follower has taken its place", zap.Error(errors.Join(err, id.MarkReplaced())))
		err = s.standBack(ctx, id)
	case errors.Is(err, node.ErrDead):
		s.log.Warn("the members have declared this follower dead; starting again")
		return true, nil
	case removed && s.hasConnected:
		return false, errFollowerRemoved
	case removed: // before this process began, so the operator wants it back
		err = s.joinAgain(ctx, id, errFollowerRemoved)
	case errors.Is(err, gossip.ErrNotAdmitted), errors.Is(err, follower.ErrNotAdmitted),
		errors.Is(err, follower.ErrDropped):
		err = s.joinAgain(ctx, id, err)
	default:
		return s.prepareRestart(id, err)
	}
	return err == nil, err
}
