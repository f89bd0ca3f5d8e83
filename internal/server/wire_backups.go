package foxmq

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

func (i *instance) schedulesBackups() bool { return i.options.BackupDir != "" && !i.id.Follower }

func (i *instance) checkBackupDir() error {
	if !i.schedulesBackups() {
		return nil
	}

	// The default data directory is data/<member>. Whoever wipes a node deletes all of data.
	dataDir := i.id.DataDir
	if i.options.DataDir == "" {
		dataDir = filepath.Dir(dataDir)
	}
	return schedule.CheckDir(i.options.BackupDir, dataDir)
}

// newBackups returns nil if the node writes no backups by itself.
func (i *instance) newBackups() *schedule.Schedule {
	if !i.schedulesBackups() {
		return nil
	}

	return schedule.New(schedule.Config{
		Dir:     i.options.BackupDir,
		Every:   i.options.BackupEvery,
		Keep:    i.options.BackupKeep,
		DataDir: i.id.DataDir,
		Cluster: i.id.Founding.Domain(),
		Member:  i.id.Self,
		Ready: func() bool {
			ready, _ := i.node.Ready()
			return ready
		},
		List:     func() uint64 { return i.node.Node().List().Number },
		Write:    i.writeScheduledBackup,
		Verify:   i.verifyBackup,
		Index:    backup.IndexOf,
		CanSpare: func(bytes int64) bool { return i.space.CanSpare(bytes, inspect.NearPercent) },
		Log:      i.log.Named("backup"),
	})
}

func (i *instance) writeScheduledBackup(ctx context.Context, to io.Writer) error {
	err := i.backend.Backup(ctx, admin.BackupParts{Backlog: true}, to)
	if errors.Is(err, admin.ErrBackingUp) {
		return schedule.ErrBusy
	}
	return err
}

// verifyBackup checks a scheduled backup, with the memory that the node can spare.
func (i *instance) verifyBackup(ctx context.Context, from io.Reader) (loaded bool, _ error) {
	limit := i.memory.Limit()
	room := memory.Spare(os.DirFS("/"), limit)
	if limit.Bytes > 0 {
		room = min(room, i.memory.Room()/memory.PriceError)
	}
	return backup.Verify(ctx, from, room)
}
