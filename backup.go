package foxmq

import (
	"context"
	"io"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/node/backup"
)

// backup is the admin.Backup of this node.
func (i *instance) backup(ctx context.Context, with admin.BackupParts, to io.Writer) error {
	var all *history.Settings
	if with.History {
		if all = &i.kept; !i.history.Keeps() {
			return admin.ErrNoHistory
		}
	}
	source := backup.Source{Founding: i.id.Founding}
	if with.Backlog || with.History {
		source.History = i.history.Export(all)
		defer source.History.Close()
	} else if i.history.Holds() {
		i.log.Warn("backup leaves out the bridges' backlog; upgrade foxmq backup, or ask with backlog=true")
	}
	return i.node.Backup(ctx, source, to)
}
