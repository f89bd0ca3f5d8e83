package server

import (
	"errors"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/cluster/identity"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/gossip"
	"github.com/foxmq/foxmq/internal/login/removed"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/util/hint"
	"github.com/foxmq/foxmq/internal/util/shell"
)

// longestReplacePause limits the time between two replacements of the state. The node stops ordering
// for each, and a bug may outvote it again and again.
const longestReplacePause = time.Minute

// replacing is what an instance must know of its predecessors' wrong states; see node.Config.
type replacing struct {
	unusable error
	outvoted bool
	from     time.Time
	pause    time.Duration
}

// succeeded records that the data directory has another state.
func (r *replacing) succeeded() {
	pause := min(2*r.pause+time.Second, longestReplacePause)
	*r = replacing{from: time.Now().Add(pause), pause: pause}
}

// failed records that an outvoted node still has its state.
func (r *replacing) failed() {
	r.outvoted = true
	r.from = time.Now().Add(longestReplacePause)
}

const unloadableRemedy = "nothing was moved; this is probably a bug in foxmq, so keep the data for a corrected release, and restart no other node; see docs/troubleshooting.md"

// prepareRestart handles the error with which an instance has ended, and reports whether to start
// another one.
func (s *Server) prepareRestart(id *identity.Identity, err error) (again bool, _ error) {
	s.replacing.outvoted = false

	var founded *gossip.FoundedError
	switch {
	case errors.As(err, &founded):
		if err := id.Learn(founded.Book); err != nil {
			return false, err
		}
		s.log.Info("starting again as a member of the cluster that the peers have", zap.Int("node", id.Self))
	case errors.Is(err, node.ErrEpoch):
		s.log.Info("starting again, in another epoch")
	case errors.Is(err, node.ErrInstalled):
		s.log.Info("starting again from a checkpoint of the cluster")
		s.replacing.succeeded()
	case errors.Is(err, node.ErrBadReplacement) && s.replacing.unusable == nil:
		s.log.Error("starting again with the outvoted state; its replacement will be tried again", zap.Error(err))
		s.replacing.failed()
	case errors.Is(err, node.ErrUnloadable) && (s.replacing.unusable != nil || !id.Peers()):
		return false, hint.With(err, unloadableRemedy)
	case errors.Is(err, node.ErrUnloadable), errors.Is(err, node.ErrDiverged):
		s.log.Error("this node cannot use its state; it keeps its data until it has a member's", zap.Error(err))
		s.replacing.unusable = err
	case id.Peers() && isBadData(err):
		err := s.setAside(id.DataDir, err)
		return err == nil, err
	case errors.Is(err, membership.ErrRemoved):
		if err := id.EraseKey(); err != nil {
			s.log.Warn("cannot erase this node's key; erase it and all copies", zap.Error(err))
		}
		return false, hint.With(err, "erase all copies of its key; %s", identity.HowToReturn)
	case errors.Is(err, node.ErrTwoLinks):
		return false, hint.With(err,
			"keys of former members may be misused; compare foxmq members on the others, and stop those that differ")
	case errors.Is(err, node.ErrHistories):
		return false, hint.With(err,
			"to keep this node's data, stop all nodes and restore the old data on the others, too; to drop it and join the others, remove %s",
			id.DataDir)
	default:
		return false, err
	}
	return true, nil
}

// howToStartEmpty returns the command for members that have all lost their data, as the end of a hint. It
// returns "" if foxmq found needs no flag, or needs credentials that only the operator can name.
func (i *Instance) howToStartEmpty() string {
	if command := i.id.ForgetCommand(); command != "" {
		return "to start afresh, stop the nodes and run: " + command
	}

	c := i.config
	hasCredentials := c.AdminToken != "" || c.AdminTokenFile != "" || i.listeners.AdminTLS() != nil
	if i.admin == nil || hasCredentials || i.admin.Addr().String() == admin.DefaultAddr {
		return ""
	}
	return "to start afresh, run: foxmq found --admin-addr " + shell.Quote(i.admin.Addr().String())
}

// isBadData reports whether err says that the node's data is outdated or damaged.
func isBadData(err error) bool {
	_, corrupt := errors.AsType[*store.CorruptError](err)
	return corrupt || errors.Is(err, node.ErrPast)
}

// setAside moves a data directory that the cluster cannot use out of the way, and keeps it
// for inspection.
func (s *Server) setAside(dir string, why error) error {
	s.replacing.succeeded()
	aside, err := store.SetAside(dir, time.Now().UTC().Format(store.AsideTime))
	if err != nil {
		return errors.Join(why, err)
	}

	if err := removed.Copy(aside, dir); err != nil {
		s.log.Error("rules of removed users cannot be read; logins under their names may gain rights", zap.Error(err))
	}

	kept := zap.String("kept_in", aside)
	if errors.Is(why, node.ErrPast) {
		s.log.Warn("the cluster went on from another copy of its data than this node has; this one is kept aside", kept)
		return nil
	}
	s.log.Error("this node's state is wrong; it is kept aside, and fetched from the other members if they have it",
		zap.Error(why), kept)
	return nil
}
