package store

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// inspected is the result of examining a segment.
type inspected struct {
	number  uint64
	size    int64  // size of the file in bytes
	prior   int64  // size of the previous segment according to the header; -1: no valid header
	whole   int64  // offset at which the last whole (complete and undamaged) record ends
	records int    // number of whole records
	flaw    string // what is wrong after the whole records; "": nothing
}

// inspect reads a segment up to its first flaw. An error means that it is unreadable or has
// another version.
func inspect(files FS, dir string, number uint64) (in inspected, err error) {
	in = inspected{number: number, prior: -1}
	f, err := files.Open(filepath.Join(dir, segmentName(number)), os.O_RDONLY)
	if err != nil {
		return in, err
	}
	defer f.Close()
	in.size, err = f.Size()
	if err != nil {
		return in, err
	}
	head := make([]byte, min(headerSize, in.size))
	if _, err := f.ReadAt(head, 0); err != nil && !errors.Is(err, io.EOF) {
		return in, err
	}
	prior, err := parseHeader(head, number)
	if errors.Is(err, ErrVersion) {
		return in, fmt.Errorf("%s: %w", filepath.Join(dir, segmentName(number)), err)
	}
	if err != nil {
		in.flaw = err.Error()
		return in, nil
	}
	in.prior = prior
	return in, in.count(&segmentReader{file: f, number: number, at: headerSize, end: in.size})
}

// count counts the records up to the first flaw, and notes where they end.
func (in *inspected) count(r *segmentReader) error {
	for {
		_, err := r.next()
		in.whole = r.at
		switch {
		case err == nil:
			in.records++
		case errors.Is(err, io.EOF):
			return nil
		case errors.Is(err, errBad):
			in.flaw = err.Error()
			return nil
		default:
			return err
		}
	}
}

// inspectAll examines the segments of a directory in ascending order. A gap in the numbers yields
// an entry for the first missing one.
func inspectAll(files FS, dir string) ([]inspected, error) {
	numbers, err := listNumbered(files, dir, logSuffix)
	if err != nil {
		return nil, err
	}
	var all []inspected
	for _, n := range numbers {
		if len(all) > 0 && all[len(all)-1].number+1 < n {
			all = append(all, missing(all[len(all)-1].number+1))
		}
		in, err := inspect(files, dir, n)
		if err != nil {
			return nil, err
		}
		all = append(all, in)
	}
	return all, nil
}

func missing(number uint64) inspected {
	return inspected{number: number, prior: -1, flaw: "the file is missing"}
}

func endsEarly(size int64) string {
	return fmt.Sprintf("the file ends early: it should have %d bytes", size)
}

// firstFlawed returns the index of the first segment with a flaw, or len(all). As a side effect
// it limits the valid size of each segment that it checks to the size recorded in the next
// segment's header.
func firstFlawed(all []inspected) int {
	for i := range all {
		in := &all[i]
		if i+1 < len(all) && all[i+1].prior >= 0 {
			switch prior := all[i+1].prior; {
			case prior <= in.whole:
				in.whole, in.flaw = prior, ""
			case in.flaw == "":
				in.flaw = endsEarly(prior)
			}
		}
		if in.flaw != "" {
			return i
		}
	}
	return len(all)
}

// recordsFollow reports whether a whole record follows the first flaw in these segments, so that
// cutting there would lose data.
func recordsFollow(files FS, dir string, all []inspected) (bool, error) {
	for i := range all {
		in := &all[i]
		if i > 0 && in.records > 0 {
			return true, nil
		}
		if in.whole >= in.size {
			continue
		}
		found, err := searchFile(files, dir, in)
		if found || err != nil {
			return found, err
		}
	}
	return false, nil
}

// searchFile reports whether a whole record follows the first flaw of a segment.
func searchFile(files FS, dir string, in *inspected) (bool, error) {
	f, err := files.Open(filepath.Join(dir, segmentName(in.number)), os.O_RDONLY)
	if err != nil {
		return false, err
	}
	defer f.Close()
	r := &segmentReader{file: f, number: in.number, at: in.whole, end: in.size}
	if in.whole == 0 && in.size > headerSize {
		r.at = headerSize
		if found, err := r.whole(); found || err != nil {
			return found, err
		}
	}
	return r.search()
}
