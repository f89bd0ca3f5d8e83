package store

import (
	"errors"
	"io"
	"os"
	"path/filepath"
)

// Sample is a piece of a data directory from which the caller can tell which cluster the directory
// belongs to.
type Sample struct {
	Record []byte // one record of the log; nil: none is readable
	Base   []byte // base of the last checkpoint, set only if Record is nil; nil: none
}

// ReadSample returns the first record after the last checkpoint, or else that checkpoint's base. It
// changes nothing, and works even while a store has the directory open. A missing directory gives
// an empty Sample; an unsupported format is an error.
func ReadSample(dir string) (Sample, error) {
	_, err := readVersion(dir)
	if errors.Is(err, errNoVersion) {
		return Sample{}, nil
	}
	if err != nil && !isCorrupt(err) {
		return Sample{}, err
	}
	log := filepath.Join(dir, nameLog)
	if fetched := filepath.Join(dir, nameFetch, nameLog); exists(filepath.Join(dir, nameInstall)) && exists(fetched) {
		log = fetched // a fetched checkpoint is complete, and the next Open replaces the old log with this one
	}
	if info, err := os.Stat(log); err != nil || !info.IsDir() {
		return Sample{}, nil
	}
	for tries := 0; ; tries++ {
		if s, err := sampleLog(OS(), log); !errors.Is(err, os.ErrNotExist) || tries == relists {
			return s, err
		}
	}
}

// relists is how many times the log's files are listed again if one has disappeared, since an open
// store removes old files.
const relists = 10

func sampleLog(files FS, dir string) (s Sample, err error) {
	names, err := files.List(dir)
	if errors.Is(err, os.ErrNotExist) {
		return s, nil
	}
	if err != nil {
		return s, err
	}
	var checkpoint uint64 // names are sorted
	for _, name := range names {
		if number, ok := numbered(name, baseSuffix); ok {
			checkpoint = number
		}
	}
	for _, name := range names {
		number, ok := numbered(name, logSuffix)
		if !ok || number < checkpoint {
			continue
		}
		s.Record, err = firstRecord(files, dir, number)
		if s.Record != nil || err != nil {
			return s, err
		}
	}
	if checkpoint > 0 {
		s.Base, _, err = readBase(files, filepath.Join(dir, baseName(checkpoint)), checkpoint)
		if isCorrupt(err) {
			err = nil // Open will report it
		}
	}
	return s, err
}

// firstRecord returns the first whole record of a segment, or nil.
func firstRecord(files FS, dir string, number uint64) ([]byte, error) {
	f, err := files.Open(filepath.Join(dir, segmentName(number)), os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil || size <= headerSize {
		return nil, err
	}
	r := &segmentReader{file: f, number: number, at: headerSize, end: size}
	record, err := r.next()
	if errors.Is(err, errBad) || errors.Is(err, io.EOF) {
		return nil, nil
	}
	return record, err
}
