package backend

import (
	"context"
	"io"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/node/backup"
)

// Backup writes a backup of the cluster. It implements admin.Backup.
func (p *Parts) Backup(ctx context.Context, with admin.BackupParts, to io.Writer) error {
	if !p.backingUp.TryLock() {
		return admin.ErrBackingUp
	}
	defer p.backingUp.Unlock()
	var all *history.Settings
	if with.History {
		all = &p.HistorySettings
		if !p.History.Keeps() {
			return admin.ErrNoHistory
		}
	}
	source := backup.Source{Founding: p.ID.Founding}
	if with.Backlog || with.History {
		source.History = p.History.Export(all)
		defer source.History.Close()
	} else if p.History.Holds() {
		p.Log.Warn("backup leaves out the bridges' backlog; upgrade foxmq backup, or ask with backlog=true")
	}
	return p.Node.Backup(ctx, source, to)
}
