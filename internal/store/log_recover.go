package store

import (
	"errors"
	"io/fs"
	"path/filepath"
	"time"
)

// FoundLog describes what OpenLog found. The caller owns its slices.
type FoundLog struct {
	Base     []byte   // consensus snapshot of the checkpoint; nil: no checkpoint yet
	CutBytes int64    // size of an unfinished record at the end, left by a crash
	Dropped  []uint64 // segments from before the checkpoint that were removed because of damage
	Foreign  uint64   // first segment refused by LogConfig.Ours, removed with those after it; 0: none
	Corrupt  error    // damage at which the log was cut; the removed part was copied to the subdirectory "corrupt"
	Aside    int64    // number of bytes that were cut off because of that damage

	PowerCut bool      // a power loss explains the damage: the data was not synced
	Short    bool      // the log ends before the position that was recorded as synced (file SYNCED)
	Synced   time.Time // when that position was last recorded; zero: unknown
}

// OpenLog opens or creates the log. The argument checkpoint is the first segment after the last
// checkpoint, or 0 if there is none. If the checkpoint's base is damaged, the error is a
// *CorruptError, and the log is left as it is. Damage in the middle of the log is a *CorruptError
// too, unless peers have the data or a power loss explains it; then the log is cut there. The
// remaining log is synced.
func OpenLog(cfg LogConfig, checkpoint uint64) (*Log, FoundLog, error) {
	var found FoundLog
	var err error
	if checkpoint > 0 {
		found.Base, err = recoverBase(cfg, checkpoint)
		if err != nil {
			return nil, found, err
		}
	}
	synced := readSynced(cfg.FS, cfg.Dir)
	found.Synced = synced.at
	log, tail, err := openLog(cfg, checkpoint)
	if corrupt, is := errors.AsType[*CorruptError](err); is {
		found.PowerCut = !cfg.Replicated && synced.powerLossExplains(corrupt, cfg.Boot, cfg.Unsure)
		if cfg.Replicated || found.PowerCut {
			found.Corrupt = err
			found.Aside, err = setAside(cfg, checkpoint)
		}
		if err == nil {
			log, tail, err = openLog(cfg, checkpoint)
		}
	}
	if err != nil {
		return nil, found, err
	}
	log.checkpoint = checkpoint
	found.CutBytes = tail.CutBytes
	found.Dropped = tail.Dropped
	found.Foreign = tail.Foreign
	if end := log.synced(); synced.segment >= checkpoint && synced.after(end.segment, end.offset) {
		found.Short = found.Corrupt == nil && found.Foreign == 0
		_ = cfg.removeSynced() // the position in the file SYNCED lies past the end of the remaining log
	}
	return log, found, nil
}

const whatIsMissing = "it is missing"

// recoverBase returns the checkpoint's base, which is never nil. It removes the log before the base
// if that is obsolete.
func recoverBase(cfg LogConfig, segment uint64) ([]byte, error) {
	path := filepath.Join(cfg.Dir, baseName(segment))
	base, first, err := readBase(cfg.FS, path, segment)
	if errors.Is(err, fs.ErrNotExist) {
		err = &CorruptError{Path: path, What: whatIsMissing}
	}
	if err != nil || !first {
		return base, err
	}
	numbers, err := listNumbered(cfg.FS, cfg.Dir, logSuffix)
	for _, n := range numbers {
		if n < segment {
			err = errors.Join(err, cfg.FS.Remove(cfg.path(n)))
		}
	}
	return base, err
}
