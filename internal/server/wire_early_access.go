package server

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/broker"
	"github.com/foxmq/foxmq/internal/node"
	"github.com/foxmq/foxmq/internal/util/files"
	"github.com/foxmq/foxmq/internal/util/pace"
)

// caughtUpFile is an empty file in the data directory. It says that the state there was up to date
// once. Having data does not show that: a wiped member may have stopped halfway through its peers' log.
const caughtUpFile = "CAUGHT-UP"

func (i *Instance) caughtUpPath() string { return filepath.Join(i.id.DataDir, caughtUpFile) }

// caughtUpBefore reports whether the node has caught up with the data that it has now. It removes a
// note that has outlived its data. The store must be open.
func (i *Instance) caughtUpBefore() bool {
	if !files.Exists(i.caughtUpPath()) {
		return false
	}

	// A backup may be older than any ban.
	backupIndex, _, err := i.store.BackupIndex()
	if r := i.store.Recovered(); !r.Empty && r.Corrupt == nil && err == nil && backupIndex == 0 {
		return true
	}

	if err := os.Remove(i.caughtUpPath()); err != nil && !errors.Is(err, fs.ErrNotExist) {
		i.log.Warn("cannot remove the note that this node has caught up", zap.Error(err))
	}
	return false
}

// noteCatchUp writes caughtUpFile when its time has come. It does so whatever stall-dispatch says,
// since an operator may change that during an outage.
func (i *Instance) noteCatchUp(ctx context.Context) {
	if i.id.Follower || files.Exists(i.caughtUpPath()) {
		return
	}
	if !i.gossip.AwaitPeers(ctx) || !pace.Await(ctx, i.node.CaughtUp()) {
		return
	}

	if err := i.saves.Write(files.File{Path: i.caughtUpPath(), Mode: 0o600}); err != nil {
		i.log.Info("cannot note that this node has caught up", zap.Error(err))
	}
}

// earlyAccess tells the broker whom it may admit before the node has caught up.
func (i *Instance) earlyAccess() broker.EarlyAccess {
	switch i.node.EarlyAccess() {
	case node.AccessByState:
		return broker.AccessByState
	case node.AccessByFiles:
		return broker.AccessByFiles
	case node.AccessRevoked:
		return broker.AccessRevoked
	default:
		return broker.NoEarlyAccess
	}
}

// whyNoEarlyClients explains why local dispatch admits nobody before the node has caught up, or
// returns "".
func (i *Instance) whyNoEarlyClients() string {
	const nobody = "local dispatch admits nobody, since "

	switch i.node.Obstacle() {
	case node.LostData:
		why := nobody + "its history file shows that this node has lost its data, and so its bans"
		if command := i.id.ForgetCommand(); command != "" {
			why += "; only if all members have lost theirs, stop them and run: " + command
		}
		return why
	case node.UnprovenData:
		return nobody + "this node is not known to have caught up with its data, and may lack bans"
	case node.EarlierCluster:
		return nobody + "a peer shows an earlier cluster, whose bans this node lacks"
	case node.NoObstacle:
	}

	if i.config.Trust.Required && i.node.EarlyAccess() == node.AccessByFiles {
		return nobody + "require-trust is set, and the members have not agreed on a trust.toml"
	}
	return ""
}
