package backend

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/foxmq/foxmq/internal/admin"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/login/removed"
	"github.com/foxmq/foxmq/internal/node/backup"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/util/files"
)

// Backup writes a backup of the cluster. It implements admin.Backup.
func (p *Parts) Backup(ctx context.Context, with admin.BackupParts, to io.Writer) error {
	if !p.backingUp.TryLock() {
		return admin.ErrBackingUp
	}
	defer p.backingUp.Unlock()

	// A node that starts has yet to read the signatures, and which backlogs it holds.
	if with.WithoutQuorum {
		if err := p.Node.Do(func(*replica.Machine) {}); err != nil {
			return err
		}
	}

	marks, err := os.ReadFile(filepath.Join(p.ID.DataDir, removed.File))
	if files.UnlessMissing(err) != nil {
		return fmt.Errorf("read the rules of removed users: %w", err)
	}

	export, err := p.export(with)
	if err != nil {
		return err
	}
	if export != nil {
		defer export.Close()
	}

	source := backup.Source{Founding: p.ID.Founding, History: export, Marks: marks, WithoutQuorum: with.WithoutQuorum}
	return p.Node.Backup(ctx, source, to)
}

// export returns the part of the history that goes into a backup, or nil.
func (p *Parts) export(with admin.BackupParts) (*history.Export, error) {
	switch {
	case with.History && !p.History.Keeps():
		return nil, admin.ErrNoHistory
	case with.History:
		return p.History.Export(&p.HistorySettings), nil
	case with.Backlog:
		return p.exportBacklogs()
	case p.History.Holds():
		p.Log.Warn("backup leaves out the bridges' backlog; upgrade foxmq backup, or ask with backlog=true")
	}
	return nil, nil
}

// exportBacklogs returns the part of the history that bridges and sessions have yet to get.
func (p *Parts) exportBacklogs() (*history.Export, error) {
	var oldest uint64
	if p.History.Keeps() {
		if err := p.Node.Do(func(m *replica.Machine) { oldest = m.OldestBacklog() }); err != nil {
			return nil, err
		}
	}

	if oldest == 0 {
		return p.History.Export(nil), nil
	}
	return p.History.Export(&p.HistorySettings).From(oldest), nil
}
