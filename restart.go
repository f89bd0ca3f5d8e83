package foxmq

import (
	"context"
	"errors"
	"net"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/cluster/identity"
	"github.com/foxmq/foxmq/internal/gossip"
	"github.com/foxmq/foxmq/internal/listener"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// live runs one instance after the other until ctx ends or one of them fails. A node that has fetched a checkpoint starts again
// from its disk; one whose state turns out to be wrong starts again without it, and fetches one. So does one that has no data, and
// has learned from its peers that the cluster was founded with another address book.
func (s *Server) live(ctx context.Context) error {
	o := &s.options
	id, err := identity.Load(o.identity())
	if err != nil {
		return err
	}
	o.MaxConnections = listener.Affordable(o.MaxConnections, s.log)
	for {
		i, err := s.open(id)
		if err == nil {
			s.pin(i)
			s.become(i)
			err = i.run(ctx, s.inside)
			s.become(nil)
		}
		if again, err := s.prepare(id, err); !again {
			return err
		}
	}
}

// identity returns where the node finds out who it is.
func (o *Options) identity() *identity.Config {
	return &identity.Config{Dir: o.Dir, DataDir: o.DataDir, SecretKeyFile: o.SecretKeyFile, SecretKey: o.SecretKey}
}

// prepare does what an instance that ended with the error has left to do, and reports whether there is to be another one.
func (s *Server) prepare(id *identity.Identity, err error) (again bool, _ error) {
	var corrupt *store.CorruptError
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
	case id.Peers() && (errors.Is(err, node.ErrDiverged) || errors.Is(err, node.ErrPast) || errors.Is(err, node.ErrCorrupt) || errors.As(err, &corrupt)):
		err := setAside(id.DataDir, s.log, err)
		return err == nil, err
	case errors.Is(err, ErrRemoved):
		if err := id.EraseKey(); err != nil {
			s.log.Warn("cannot erase this node's key; erase it and all copies", zap.Error(err))
		}
		return false, hint.With(err, "erase all copies of its key; %s", identity.HowToReturn)
	case errors.Is(err, node.ErrTwoLinks):
		return false, hint.With(err, "keys of former members may be misused; compare foxmq members on the others, and stop those that differ")
	case errors.Is(err, node.ErrHistories):
		return false, hint.With(err, "to go on with these data, stop all nodes and put the old data back on the others, too; to join the others without, take %s away", id.DataDir)
	default:
		return false, err
	}
	return true, nil
}

// setAside keeps a data directory that is of no use to the cluster for somebody to look at.
func setAside(dir string, log *zap.Logger, why error) error {
	aside, err := store.SetAside(dir, time.Now().UTC().Format("20060102T150405.000"))
	if err != nil {
		return errors.Join(why, err)
	}
	kept := zap.String("kept_in", aside)
	if errors.Is(why, node.ErrPast) {
		log.Warn("the cluster went on from another copy of its data than this node has; this one is kept aside", kept)
		return nil
	}
	log.Error("this node's state is wrong; it is kept aside, and fetched from the other members if they have it", zap.Error(why), kept)
	return nil
}

// pin keeps the ports that the system has chosen for the instances to come.
func (s *Server) pin(i *instance) {
	o := &s.options
	for name, addr := range map[string]*string{
		"mqtt": &o.MQTTAddr, "mqtts": &o.MQTTSAddr, "ws": &o.WebSocketsAddr, "wss": &o.SecureWebSocketsAddr, "quic": &o.QUICAddr,
	} {
		if at := i.listeners.Addr(name); at != nil {
			*addr = pinned(*addr, at)
		}
	}
	if i.admin != nil {
		o.AdminAddr = pinned(o.AdminAddr, i.admin.Addr())
	}
}

// pinned returns the address to listen on with the port that is listened on.
func pinned(addr string, at net.Addr) string {
	host, _, err := net.SplitHostPort(addr)
	_, port, errAt := net.SplitHostPort(at.String())
	if err != nil || errAt != nil {
		return addr
	}
	return net.JoinHostPort(host, port)
}
