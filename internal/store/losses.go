package store

import (
	"cmp"
	"path/filepath"

	"github.com/foxmq/foxmq/internal/util/files"
)

// nameLosses is the file with the node's counts of dropped messages. It is no part of the store's
// contents, so it stays when a checkpoint is installed or a backup is restored.
const nameLosses = "LOSSES"

// SetLosses replaces and syncs the node's counts of dropped messages, which are opaque bytes. It must
// not be called concurrently.
func (s *Store) SetLosses(data []byte) error { return writeSummed(s.cfg.FS, s.path(nameLosses), data) }

// ReadLosses returns what SetLosses last wrote into a data directory, or nil. The directory need not
// be open. The argument disk is as Config.FS.
func ReadLosses(disk FS, dir string) ([]byte, error) {
	data, err := readSummed(cmp.Or(disk, OS()), filepath.Join(dir, nameLosses))
	return data, files.UnlessMissing(err)
}
