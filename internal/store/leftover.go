package store

import (
	"os"
	"path/filepath"
)

// ReadLeftover calls f with each readable record after the last checkpoint of a data directory, and
// returns that checkpoint's base, or nil. It leaves out whatever is missing or damaged, so it suits a
// directory that is about to be replaced. The function f must not keep a record.
func ReadLeftover(dir string, f func(record []byte)) (base []byte) {
	files := OS()
	log := filepath.Join(dir, nameLog)

	var checkpoint uint64
	if bases, _ := listNumbered(files, log, baseSuffix); len(bases) > 0 {
		checkpoint = bases[len(bases)-1]
		base, _, _ = readBase(files, filepath.Join(log, baseName(checkpoint)), checkpoint)
	}

	segments, _ := listNumbered(files, log, logSuffix)
	for _, number := range segments {
		if number >= checkpoint {
			readUpToFlaw(files, log, number, f)
		}
	}
	return base
}

func readUpToFlaw(files FS, dir string, number uint64, f func(record []byte)) {
	file, err := files.Open(filepath.Join(dir, segmentName(number)), os.O_RDONLY)
	if err != nil {
		return
	}
	defer file.Close()

	size, err := file.Size()
	if err != nil || size <= headerSize {
		return
	}
	r := &segmentReader{file: file, number: number, at: headerSize, end: size}
	for record, err := r.next(); err == nil; record, err = r.next() {
		f(record)
	}
}
