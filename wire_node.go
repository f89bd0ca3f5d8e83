package foxmq

import (
	"cmp"
	"context"
	"errors"
	"io"
	"path/filepath"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/cluster/identity"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/config"
	"github.com/foxmq/foxmq/internal/gossip"
	"github.com/foxmq/foxmq/internal/gossip/rpc"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// openHistory opens the store of the ordered stream. Now tells the cluster's time.
func (i *instance) openHistory(now func() int64) *history.Store {
	dir, log := filepath.Join(i.id.DataDir, store.HistoryDir), i.log.Named("history")
	i.kept = historySettings(i.options, dir, log)
	age, size, _ := config.ParseRetention(i.kept.Keep) // it has been checked
	if age == 0 && size == 0 {
		i.kept = history.Settings{}
	}
	if err := i.kept.Save(dir); err != nil {
		log.Warn("cannot save keep-stream; set it at the next start, too", zap.Error(err))
	}
	return history.Open(history.Config{
		Dir: dir, Age: age, Size: size, Except: i.kept.Except,
		Held: i.held, Bridged: (*replica.Machine).Bridged,
		Now: now, Free: i.store.Free, Log: log,
	})
}

// historySettings returns the settings in the options, or those of the last start if KeepStream is not set.
func historySettings(o *Options, dir string, log *zap.Logger) history.Settings {
	if o.KeepStream != "" {
		return history.Settings{Keep: o.KeepStream, Except: o.KeepStreamExcept}
	}
	last, err := history.LoadSettings(dir)
	if err == nil {
		_, _, err = config.ParseRetention(last.Keep)
	}
	switch {
	case err != nil:
		log.Error("keep-stream is not set and its last value is unreadable; keeping no history", zap.Error(err))
	case last.Keep != "":
		log.Warn("keep-stream is not set; using its last value. Set it to off to remove the history", zap.String("keep_stream", last.Keep))
	case len(o.KeepStreamExcept) > 0:
		log.Warn("keep-stream-except has no effect without keep-stream")
	}
	if len(o.KeepStreamExcept) > 0 {
		last.Except = o.KeepStreamExcept
	}
	return last
}

// runNode runs the node and its history, which ends last so that it saves all that was applied.
func (i *instance) runNode(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	later, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	running.Go(func() { i.history.Run(later) })
	running.Go(func() { i.filler.Run(later) })
	return i.node.Run(ctx, i.broker)
}

// openStore opens the node's data directory.
func openStore(o *Options, id *identity.Identity, log *zap.Logger) (*store.Store, error) {
	durability := store.Flush
	if o.Durability == "sync" {
		durability = store.Sync
	}
	s, err := store.Open(store.Config{
		Dir: id.DataDir, Durability: durability, Logger: log.Named("store"),
		Replicated: id.Peers(), StopOnDamage: id.Spare(), Ours: id.Ours, First: id.First, Level: level.Highest,
		Used: func() {
			if err := id.Remember(); err != nil { // the directory may be read-only; then the others' memory has to do
				log.Info("cannot note beside the key that this node has data", zap.Error(err))
			}
		},
	})
	if err != nil {
		return nil, err
	}
	switch err := keepIdentity(s, id); {
	case err != nil && id.Moved():
		return nil, errors.Join(err, s.Close())
	case err != nil: // a full disk keeps no node from its work
		log.Error("this node's identity is not saved; do not change the address book before it is", zap.Error(err))
	}
	return s, nil
}

// keepIdentity notes in the data directory whose it is, and keeps the first release out if that would not know it.
func keepIdentity(s *store.Store, id *identity.Identity) error {
	return errors.Join(s.SetMoved(id.Moved()), id.Save())
}

// disk returns what the node writes to.
func (i *instance) disk() node.Disk {
	if i.options.disk != nil {
		return i.options.disk(i.store)
	}
	return i.store
}

// past returns where this node had data before, as its key's directory or what was set aside tells, if it has none.
func (i *instance) past() string {
	r := i.store.Recovered()
	if !r.Empty || i.id.Book() == nil {
		return ""
	}
	return cmp.Or(r.Lost, i.id.Past())
}

// risen keeps peers away whose programs do not speak the machine's level.
func (i *instance) risen(uint64) { i.gossip.Raise() }

// keyInUse reports whether another process uses this node's key.
func (i *instance) keyInUse() bool { return i.gossip.Stats().Doubles > 0 }

// riseAfter returns how long after the last member speaks a higher machine level the cluster may rise to it; 0: never.
func (i *instance) riseAfter() time.Duration {
	if i.options.HoldLevel {
		return 0
	}
	return i.options.LevelDelay
}

// peers connects the node with whoever its lists name.
type peers struct {
	*gossip.Transport
	id  *identity.Identity
	log *zap.Logger

	some  chan struct{}           // closed when there is anybody to talk to
	lists chan []*membership.List // capacity 1: those of the latest node, for keepBook
	node  *node.Node              // of the last roster; Seat's own
}

// Seat implements node.Network.
func (p *peers) Seat(r *node.Roster) node.Transport {
	roster := gossip.Roster{Peers: p.id.Locate(r.Peers), Members: r.Members, Handler: r.Node, Server: r}
	roster.Epoch, roster.Domain = r.Node.Epoch()
	for i := range roster.Peers {
		if !r.Dials(i) {
			roster.Peers[i].Addr = ""
		}
	}
	view := p.Transport.Seat(roster)
	if len(r.Peers) > 1 && !p.any() {
		close(p.some)
	}
	if r.Node != p.node {
		select {
		case <-p.lists:
		default:
		}
		p.node = r.Node
		p.lists <- r.Node.Lists()
	}
	return view
}

// any reports whether the node has had a peer since its start.
func (p *peers) any() bool {
	select {
	case <-p.some:
		return true
	default:
		return false
	}
}

// listenAgain is the pause between two attempts of a cluster of one to listen for newcomers.
const listenAgain = 5 * time.Second

// run exchanges messages as soon as there is a peer. A cluster of one goes on if it cannot listen: it has never needed the port.
func (p *peers) run(ctx context.Context) error {
	select {
	case <-ctx.Done():
		return nil
	case <-p.some:
	}
	for {
		err := p.Run(ctx)
		if !errors.Is(err, gossip.ErrSocket) || p.id.Peers() {
			return err
		}
		p.log.Error("cannot listen for newcomers; retrying", zap.Error(err), zap.String("hint", "--cluster-addr says where"))
		if !pace.Sleep(ctx, listenAgain) {
			return nil
		}
	}
}

// keepBook keeps the address book up to date, beside the switch and not in its way.
func (p *peers) keepBook(ctx context.Context) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case lists := <-p.lists:
			if err := p.id.Follow(lists, p.log); err != nil {
				return err
			}
		}
	}
}

// newMembers returns the way to ask the members, who ask this node too whether it has an admin listener or not.
func (i *instance) newMembers() *rpc.Members {
	return rpc.New(rpc.Config{
		Self: i.id.Self, Numbers: i.numbers,
		Request: func(ctx context.Context, peer int, request []byte) (io.ReadCloser, error) {
			return i.node.Node().Request(ctx, peer, request)
		},
	})
}

// numbers returns the numbers of the members.
func (i *instance) numbers() []int { return membership.Numbers(i.node.Node().List().Members) }
