package store

import (
	"errors"
	"fmt"
	"path/filepath"
)

// LogFinding is VerifyLog's result for one file.
type LogFinding struct {
	Name    string // file name
	Bytes   int64  // valid bytes
	Records int    // whole records of a segment
	Problem string // "": none
	Torn    bool   // the problem is an unfinished record at the end, which is normal after a crash; OpenLog removes it
}

// VerifyLog checks all segments and bases of a log that nobody has open, changes nothing, and reports on each file in
// the order of their names. Checkpoint is the segment that the last checkpoint names, 0 if there is none. An error
// means that a file is unreadable or has an unsupported format.
func VerifyLog(files FS, dir string, checkpoint uint64, report func(LogFinding)) error {
	if err := verifyLog(files, dir, checkpoint, report); err != nil {
		return fmt.Errorf("verify the log: %w", err)
	}
	return nil
}

func verifyLog(files FS, dir string, checkpoint uint64, report func(LogFinding)) error {
	all, err := inspectAll(files, dir)
	if err != nil {
		return err
	}
	bases, err := verifyBases(files, dir)
	if err != nil {
		return err
	}
	synced := readSynced(files, dir)
	if synced.segment >= checkpoint {
		all = flagMissingEnd(all, synced)
	}
	for len(all) > 0 {
		bad := firstFlawed(all)
		part := all[:min(bad+1, len(all))]
		for i := range part {
			in := &part[i]
			for len(bases) > 0 && bases[0].Name < segmentName(in.number) {
				report(bases[0])
				bases = bases[1:]
			}
			found := LogFinding{Name: segmentName(in.number), Bytes: in.whole, Records: in.records, Problem: in.flaw}
			if i == bad && !synced.after(in.number, in.whole) {
				lost, err := recordsFollow(files, dir, all[i:])
				if err != nil {
					return err
				}
				found.Torn = !lost
			}
			report(found)
		}
		all = all[len(part):]
	}
	for _, b := range bases {
		report(b)
	}
	return nil
}

// flagMissingEnd adds a flaw if the segments end before the recorded end of the synced log.
func flagMissingEnd(all []inspected, synced syncedEnd) []inspected {
	last := &inspected{}
	if len(all) > 0 {
		last = &all[len(all)-1]
	}
	switch {
	case synced.segment > last.number:
		return append(all, missing(last.number+1))
	case last.flaw == "" && synced.after(last.number, last.whole):
		last.flaw = endsEarly(synced.offset)
	}
	return all
}

func verifyBases(files FS, dir string) ([]LogFinding, error) {
	names, err := files.List(dir)
	if err != nil {
		return nil, err
	}
	var all []LogFinding
	for _, name := range names {
		number, ok := numbered(name, baseSuffix)
		if !ok {
			continue
		}
		found := LogFinding{Name: name}
		base, _, err := readBase(files, filepath.Join(dir, name), number)
		if corrupt := (*CorruptError)(nil); errors.As(err, &corrupt) {
			found.Problem = corrupt.What
		} else if err != nil {
			return nil, err
		}
		found.Bytes = int64(len(base))
		all = append(all, found)
	}
	return all, nil
}
