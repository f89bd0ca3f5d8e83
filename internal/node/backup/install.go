package backup

import (
	"errors"
	"path/filepath"

	"github.com/foxmq/foxmq/internal/cluster/epoch"
	"github.com/foxmq/foxmq/internal/cluster/identity"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/node/checkpoint"
	"github.com/foxmq/foxmq/internal/replica/command"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/util/hint"
)

// Install puts the backup into the empty store of a member of the same cluster. It records that the
// member may have signed events after the backup. After an error the store must be deleted. After
// success the store must be reopened before its new data can be read.
func (f *File) Install(s *store.Store) error {
	if err := writeNotes(s, f.transitions, len(f.List.Members)); err != nil {
		return err
	}
	return install(s, f.position, f.base, checkpoint.EncodeVotes(f.votes), f.eachCertified)
}

// writeNotes stores the signed proofs (epoch.Link) that lead from the cluster's first epoch to the
// backup's. In a cluster of several members it also records that this member may have forgotten
// events that it signed.
func writeNotes(s *store.Store, transitions []epoch.Link, members int) error {
	notes := epoch.Notes{Links: transitions, Forgotten: members > 1}
	return errors.Join(s.SetNotes(notes.Append(nil)), s.SetEpoch(notes.Number() > 0))
}

// InstallAnew puts the backup into the empty store of a member of a new cluster with that many
// members. The new cluster continues from the same state, with all connections ended, and signs
// everything after it with its own keys.
func (f *File) InstallAnew(s *store.Store, members int) error {
	f.trial = nil // Load tries the resettled state instead
	machine, err := checkpoint.Records(f.each).Machine(len(f.Founding.Members))
	switch {
	case errors.Is(err, command.ErrMalformed):
		return checkpoint.Unloadable(err)
	case err != nil:
		return err
	case machine.Hash() != f.position.State:
		return checkpoint.ErrUncertified
	}

	f.resettled, err = Resettle(machine, *f.position, f.base.Time, members)
	if err != nil {
		return hint.With(err, "this is a bug in foxmq: use a corrected release, or another backup")
	}
	return f.resettled.Install(s)
}

// install writes the records into the store as its first checkpoint.
func install(
	s *store.Store, p *checkpoint.Position, base *driver.Snapshot, proof []byte, records checkpoint.Records,
) (err error) {
	digest := p.Digest()
	i, err := s.NewImport(digest[:])
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, i.Close()) }()
	if err := records(i.Add); err != nil {
		return err
	}
	if p.Level > level.First {
		if err := s.SetLevel(p.Level); err != nil {
			return err
		}
	}
	if err := s.SetBackupIndex(p.Chain.Index, p.Round); err != nil {
		return err
	}

	m := p.Meta(nil)
	return i.Install(base.Append(nil), m.Append(nil), proof)
}

// Restore replaces the data directory of the node id with the backup, and returns where the old
// contents were moved.
func (f *File) Restore(r *store.Replacement, id *identity.Identity, newCluster bool) (aside string, err error) {
	install := f.Install
	if newCluster {
		install = func(s *store.Store) error { return f.InstallAnew(s, len(id.Founding.Members)) }
	}
	for _, fill := range []func(*store.Store) error{
		install,
		func(*store.Store) error { return id.SaveIn(r.Dir()) }, // opening the store again completes the installation
	} {
		s, err := store.Open(store.Config{Dir: r.Dir(), Level: level.Highest})
		if err != nil {
			return "", err
		}
		if err := errors.Join(fill(s), s.Close()); err != nil {
			return "", err
		}
	}
	if err := f.InstallHistory(filepath.Join(id.DataDir, store.HistoryDir),
		filepath.Join(r.Dir(), store.HistoryDir)); err != nil {
		return "", err
	}

	if f.Accept != nil {
		if err := f.Accept(); err != nil {
			return "", err
		}
	}
	if err := f.keepTime(id.DataDir); err != nil {
		return "", err
	}
	return r.Finish()
}
