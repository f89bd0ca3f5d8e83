package node

import (
	"cmp"
	"crypto/ecdsa"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/cluster/follower"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/clock"
	"github.com/foxmq/foxmq/internal/util/memory"
)

// Config configures a node. Self, Keys, Key, Domain and Disk must be set.
type Config struct {
	HostName string // a follower announces it, unless it is empty

	Syncs bool // the node syncs each event that it creates to disk before it continues

	// This node's index in Keys; -1: the node looks for its key in the current list of members.
	Self int
	// Follower is this node's number if it is a follower, and otherwise 0. Self must then be -1.
	Follower int
	// Token is the token that a follower was started with, or nil.
	Token *follower.Token

	Keys   []*ecdsa.PublicKey // the founding members' keys, in the order of their address book
	Key    *ecdsa.PrivateKey  // this node's key
	Domain event.Domain       // identifies the cluster in the signatures of its first hashgraph's events

	// Expected is the latest list of members in the address book; nil means the founding list.
	// Proposed is true if the cluster may not have decided on that list yet.
	Expected *membership.List
	Proposed bool

	Disk   Disk
	Past   string        // if Disk has no data, the path of the data that the node has lost; "": the node is new
	Policy driver.Policy // zero: the driver's defaults
	Limits driver.Limits // zero: the driver's defaults
	// HowToStartEmpty is that of recovery.Config.
	HowToStartEmpty func() string
	// Unusable is the ErrUnloadable or ErrDiverged of an earlier run on this data. If it is set, the
	// node takes no part in the cluster, and only fetches a replacement.
	Unusable error
	// Outvoted says that the last run ended with ErrBadReplacement. The node then serves no clients
	// before votes have cleared it.
	Outvoted bool
	// ReplaceFrom is the earliest time at which an outvoted node replaces its state.
	ReplaceFrom time.Time
	// Dismiss closes all clients. It must not block, and may be nil.
	Dismiss func()
	// History records the applied transactions; nil: they are not recorded.
	History History
	// NodeTimeout is how long a peer with clients may be unreachable before this node reports it as
	// possibly dead; 0: no limit.
	NodeTimeout time.Duration
	// RiseAfter is how long the cluster waits before it raises the machine level, once all members
	// support a higher one. If it is 0, this node keeps the level from being raised.
	RiseAfter time.Duration
	// Highest is the highest machine level that this node supports; 0: level.Highest.
	Highest uint64
	// Risen is called with the state machine's level whenever it is raised, and after a start above
	// the first level. It must not block.
	Risen func(level uint64)
	// Prove makes the node submit a no-op (command.Tick) after the start and whenever a peer
	// connects or disconnects, so that Ready knows whether the cluster orders this node's
	// transactions. Without it, Ready relies on connections and on the clients' commands.
	Prove bool
	// DispatchesLocally lets a member serve clients before it has caught up (early_access.go).
	// CaughtUpBefore says that it has caught up in an earlier run, with the data that Disk has.
	DispatchesLocally bool
	CaughtUpBefore    bool
	// Pokes lets a test wake the loop without a cause. If the loop then finds work, it describes that
	// to the function that it has received. It may be nil.
	Pokes <-chan func(work string)
	// KeyInUse reports whether another process has authenticated with this node's key since the
	// start; nil: unknown.
	KeyInUse func() bool
	// Withholds reports whether a member keeps out the holders of an invitation although its state
	// admits them, as after a restore; nil: never. It must not block.
	Withholds func(invitation follower.Key) bool
	// FollowersChanged is called on a member when Host.FollowerTable has changed. It must not block,
	// and may be nil.
	FollowersChanged func()
	// Report returns what a member tells followers about its other parts; nil: nothing. It must not
	// block. See Host.ReportChanged.
	Report func() (refusingBridges []string, access []byte)
	// PoolBytes limits the transactions that were submitted here and are not applied yet.
	// Each counts as its size plus 256 bytes. The default is 64 MiB, which is at most
	// 262,144 transactions.
	PoolBytes int
	// Linger is how long clients' messages may wait, so that more of them are ordered together.
	Linger time.Duration
	// CheckpointPause is the least time between two checkpoints that nobody waits for; 0: it follows
	// from how long they take.
	CheckpointPause time.Duration
	// Memory shows how much memory the node has left; nil: it has no limit.
	Memory *memory.Gauge
	// Clock tells the time. If it is nil, the node uses a clock that starts at the system time and
	// stores nothing.
	Clock *clock.Clock
	// Now is overwritten with Clock.Now. If Clock is nil, the caller may set Now, and the new clock
	// uses it as its only time source. It must return ns since 1970, and must not jump.
	Now    func() int64
	Logger *zap.Logger // nil: silent
}

func (c *Config) validate() error {
	switch {
	case len(c.Keys) == 0 || len(c.Keys) > event.MaxMembers:
		return fmt.Errorf("%d members: too few or too many", len(c.Keys))
	case c.Disk == nil:
		return errors.New("a node needs a disk")
	case c.Follower != 0 && (!follower.Is(c.Follower) || c.Self != -1):
		return errors.New("a follower needs a follower's number, and has no index in Keys")
	case c.Self == -1 && c.Key != nil:
	case c.Self < 0 || c.Self >= len(c.Keys):
		return fmt.Errorf("index Self is %d, but there are %d members", c.Self, len(c.Keys))
	case c.Key == nil || !c.Key.PublicKey.Equal(c.Keys[c.Self]):
		return errors.New("the private key does not match Keys[Self]")
	}
	return nil
}

func (c *Config) defaults() {
	c.PoolBytes = cmp.Or(c.PoolBytes, 64<<20)
	c.Memory = cmp.Or(c.Memory, memory.NewGauge(memory.Limit{}))
	c.Highest = cmp.Or(c.Highest, level.Highest)
	if c.History == nil {
		c.History = noHistory{}
	}
	c.Logger = cmp.Or(c.Logger, zap.NewNop())
	if c.Clock == nil {
		c.Clock = clock.New(clock.Config{Steady: c.Now, Logger: c.Logger})
	}
	c.Now = c.Clock.Now
}
