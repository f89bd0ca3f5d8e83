package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

// readAhead is how many bytes are read at once, unless a record is longer.
const readAhead = 256 << 10

// searchBudget limits the bytes that are checksummed while searching for an intact record after a
// bad one.
const searchBudget = 1 << 30

// errBad is wrapped by errors about a segment's content, as opposed to read errors.
var errBad = errors.New("bad record")

type segmentReader struct {
	file   io.ReaderAt
	number uint64
	at     int64  // offset of the next record
	end    int64  // end of the last record; the file may be longer
	window []byte // buffered part of the file
	from   int64  // offset of window
}

// next returns the next record, which is valid until the next call, or io.EOF. If the error wraps
// errBad, r.at is the start of the bad record.
func (r *segmentReader) next() ([]byte, error) {
	if r.at == r.end {
		return nil, io.EOF
	}
	if r.end-r.at < frameSize {
		return nil, fmt.Errorf("%w: torn frame", errBad)
	}

	frame, err := r.bytes(frameSize)
	if err != nil {
		return nil, err
	}
	length := int64(binary.BigEndian.Uint32(frame[4:]))
	switch {
	case length == 0 || length > maxRecord:
		return nil, fmt.Errorf("%w: length %d is out of range", errBad, length)
	case length > r.end-r.at-frameSize:
		return nil, fmt.Errorf("%w: torn record", errBad)
	}

	framed, err := r.bytes(frameSize + length)
	if err != nil {
		return nil, err
	}
	if checksum(r.number, r.at, framed[4:]) != binary.BigEndian.Uint32(framed) {
		return nil, fmt.Errorf("%w: wrong checksum", errBad)
	}

	r.at += frameSize + length
	return framed[frameSize:], nil
}

// bytes returns the next n bytes, which must exist. It never allocates more than the size of the
// rest of the file.
func (r *segmentReader) bytes(n int64) ([]byte, error) {
	if r.at < r.from || r.at+n > r.from+int64(len(r.window)) {
		size := min(max(n, readAhead), r.end-r.at)
		if int64(cap(r.window)) < size {
			r.window = make([]byte, size)
		}

		r.window = r.window[:size]
		r.from = r.at
		if _, err := r.file.ReadAt(r.window, r.at); err != nil {
			r.window = r.window[:0]
			return nil, fmt.Errorf("read segment %s at byte %d: %w", segmentName(r.number), r.at, err)
		}
	}
	return r.window[r.at-r.from:][:n], nil
}

// search reports whether an intact record follows anywhere after the bad record at r.at. It first
// tries the offset at which the bad record's length field says that the next record begins, and
// then every offset.
func (r *segmentReader) search() (bool, error) {
	bad := r.at
	if r.end-bad >= frameSize {
		frame, err := r.bytes(frameSize)
		if err != nil {
			return false, err
		}
		r.at = bad + frameSize + int64(binary.BigEndian.Uint32(frame[4:]))
		if r.at < r.end {
			if found, err := r.whole(); found || err != nil {
				return found, err
			}
		}
	}

	budget := int64(searchBudget)
	for r.at = bad + 1; r.end-r.at > frameSize && budget > 0; r.at++ {
		frame, err := r.bytes(frameSize)
		if err != nil {
			return false, err
		}
		length := int64(binary.BigEndian.Uint32(frame[4:]))
		if length == 0 || length > min(maxRecord, r.end-r.at-frameSize) {
			continue
		}

		budget -= length
		if found, err := r.whole(); found || err != nil {
			return found, err
		}
	}
	return false, nil
}

// whole reports whether an intact record begins at the offset r.at.
func (r *segmentReader) whole() (bool, error) {
	_, err := r.next()
	if errors.Is(err, errBad) {
		return false, nil
	}
	return err == nil, err
}
