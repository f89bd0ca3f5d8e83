package trustvote

import (
	"os"
	"path/filepath"

	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/util/files"
)

// A backup's rules may allow what trust.toml has forbidden since. So a restored member lets in
// neither clients nor followers until its file is in force.

// restoredFile is in the data directory from a restore until then.
const restoredFile = "OLD-TRUST"

// MarkRestored records that a data directory has the rules of a backup, which may be none.
func MarkRestored(dataDir string) error {
	return files.Write(files.File{Path: filepath.Join(dataDir, restoredFile), Mode: 0o600})
}

// HasOldRules reports whether the member was restored, and its file has not been in force since.
// It takes no lock.
func (v *Voter) HasOldRules() bool {
	if !v.restored.Load() {
		return false
	}

	c := v.file.content.Load()
	if c.file == nil {
		return c.err != nil
	}
	return !c.file.Rules.Equal(v.cfg.Host.Trust().Rules())
}

// restoreRemedy says how to end the wait. A cluster that holds a low level never votes.
func (v *Voter) restoreRemedy() string {
	if v.cfg.Host.Restored() && v.cfg.Host.Node().Level() < level.Trust {
		return "the vote needs a higher machine level: see foxmq level, or remove the file to serve without rules"
	}
	return "give all members the same file, and see foxmq trust"
}

// finishRestore removes the mark when it has done its job, so that later edits close nothing.
func (v *Voter) finishRestore() {
	if v.restored.Load() && !v.HasOldRules() {
		v.restored.Store(false)
		_ = os.Remove(filepath.Join(v.cfg.DataDir, restoredFile)) // otherwise the next start tries again
	}
}
