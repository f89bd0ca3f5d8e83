package server

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/admin/inspect"
	"github.com/foxmq/foxmq/internal/node/backup"
	"github.com/foxmq/foxmq/internal/node/backup/schedule"
	"github.com/foxmq/foxmq/internal/util/memory"
)

func (i *Instance) schedulesBackups() bool { return i.config.Backups.Dir != "" && !i.id.Follower }

func (i *Instance) checkBackupDir() error {
	if !i.schedulesBackups() {
		return nil
	}

	// The default data directory is data/<member>. Whoever wipes a node deletes all of data.
	dataDir := i.id.DataDir
	if i.config.Identity.DataDir == "" {
		dataDir = filepath.Dir(dataDir)
	}
	return schedule.CheckDir(i.config.Backups.Dir, dataDir)
}

// newBackups returns nil if the node writes no backups by itself.
func (i *Instance) newBackups() *schedule.Schedule {
	if !i.schedulesBackups() {
		return nil
	}

	c := i.config.Backups
	c.DataDir = i.id.DataDir
	c.Cluster = i.id.Founding.Domain()
	c.Member = i.id.Self
	c.Log = i.log.Named("backup")

	c.Ready = func() bool {
		ready, _ := i.node.Ready()
		return ready
	}
	c.List = func() uint64 { return i.node.Node().List().Number }
	c.Write = i.writeScheduledBackup
	c.Verify = i.verifyBackup
	c.Index = backup.IndexOf
	c.CanSpare = func(bytes int64) bool { return i.space.CanSpare(bytes, inspect.NearPercent) }
	return schedule.New(c)
}

func (i *Instance) writeScheduledBackup(ctx context.Context, to io.Writer) error {
	err := i.Backup(ctx, to, false)
	if errors.Is(err, admin.ErrBackingUp) {
		return schedule.ErrBusy
	}
	return err
}

// verifyBackup checks a scheduled backup, with the memory that the node can spare.
func (i *Instance) verifyBackup(ctx context.Context, from io.Reader) (loaded bool, _ error) {
	limit := i.memory.Limit()
	room := memory.Spare(os.DirFS("/"), limit)
	if limit.Bytes > 0 {
		room = min(room, i.memory.Room()/memory.PriceError)
	}
	return backup.Verify(ctx, from, room)
}
