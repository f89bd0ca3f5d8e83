package store

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
)

// Report is the result of Verify. A directory without problems has no Corrupt, no StateError and no Problem in Log.
type Report struct {
	Pending    bool         // an interrupted Install, which the next Open finishes; the new data was verified
	Segment    uint64       // segment from which the log continues; 0: there is no checkpoint yet
	Records    uint64       // records of the state that were read
	StateBytes int64        // bytes of the state that were read
	Corrupt    [][]byte     // keys of records with a wrong checksum, at most 1,000
	StateError error        // other damage of the state, a *CorruptError; nil: none
	Log        []LogFinding // one for each file
}

// Verify reads a data directory that no process has open, and changes nothing. An error, such as ErrInUse or ErrNoData,
// means that it could not be read, not that it is damaged.
func Verify(dir string) (Report, error) {
	r, err := verify(dir)
	if err != nil {
		return r, fmt.Errorf("verify %s: %w", dir, err)
	}
	return r, nil
}

func verify(dir string) (r Report, err error) {
	if err := checkReplaced(dir); err != nil {
		return r, err
	}
	unlock, err := lockData(dir)
	if err != nil {
		return r, err
	}
	defer unlock()
	r.Pending = exists(filepath.Join(dir, nameInstall))
	if err := r.state(r.part(dir, nameState)); err != nil {
		return r, err
	}
	path := r.part(dir, nameLog)
	if !exists(path) {
		r.StateError = errors.Join(r.StateError, &CorruptError{Path: path, What: whatIsMissing})
		return r, nil
	}
	if base := filepath.Join(path, baseName(r.Segment)); r.Segment > 0 && !exists(base) {
		r.StateError = errors.Join(r.StateError, &CorruptError{Path: base, What: whatIsMissing})
	}
	return r, VerifyLog(OS(), path, r.Segment, func(f LogFinding) { r.Log = append(r.Log, f) })
}

// part returns the path of the state or the log, which may still be in fetch after an interrupted Install.
func (r *Report) part(dir, name string) string {
	if fetched := filepath.Join(dir, nameFetch, name); r.Pending && exists(fetched) {
		return fetched
	}
	return filepath.Join(dir, name)
}

// state verifies the checksums of the state file. Nothing can change the file meanwhile, so it also checks the number of records.
func (r *Report) state(path string) error {
	found := &scrub{ctx: context.Background()}
	s, err := openState(path, true)
	if err != nil {
		err = found.damage(err)
		r.StateError = found.report.Err
		return err
	}
	tx, h, err := s.begin()
	if err == nil {
		_ = tx.Rollback() // ends the read transaction; cannot fail
		err = found.state(s)
	}
	if err == nil && found.report.Err == nil && found.report.Records != h.Records {
		err = s.corrupt(fmt.Sprintf("%d records where the header says %d", found.report.Records, h.Records))
	}
	if err != nil {
		err = found.damage(err)
	}
	r.Segment, r.Records, r.StateBytes = h.Segment, found.report.Records, found.report.Bytes
	r.Corrupt, r.StateError = found.report.Corrupt, found.report.Err
	return errors.Join(err, s.close())
}
