package backend

import (
	"context"
	"errors"
	"io"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/node/backup"
	"github.com/foxmq/foxmq/internal/replica"
)

// keptStream gives the admin API access to the history.
type keptStream struct{ *Parts }

// Kept implements admin.History.
func (k keptStream) Kept() admin.Kept {
	return admin.Kept{Keep: k.HistorySettings.Keep, Bytes: k.History.Stats().Bytes, Ranges: k.History.Ranges()}
}

// Erase implements admin.History.
func (k keptStream) Erase(ctx context.Context, p history.MessageID) error {
	if !k.History.MayExist(p) {
		return admin.ErrNoMessage
	}
	outcome, err := k.Broker.Put(ctx, history.Erasure(p))
	if err == nil && outcome != replica.Applied {
		return errors.New("the cluster has reached its limit on stored entries, such as users and erasures")
	}
	return levelError(err)
}

// backup writes a backup of the cluster. It implements admin.Backup.
func (p *Parts) backup(ctx context.Context, with admin.BackupParts, to io.Writer) error {
	var all *history.Settings
	if with.History {
		if all = &p.HistorySettings; !p.History.Keeps() {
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
