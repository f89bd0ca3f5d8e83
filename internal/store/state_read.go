package store

import (
	"bytes"
	"fmt"

	"go.etcd.io/bbolt"

	"github.com/foxmq/foxmq/internal/util/cores"
)

// chunkBytes is about how much is copied out of the file at a time.
const chunkBytes = 256 << 10

// record is a record as it was read from the file. Its slices are valid until the next chunk
// is read.
type record struct {
	stored     []byte // key under which bbolt stores the record
	key, value []byte
	ok         bool // the checksum is right; if not, key may be nil, and value is meaningless
}

// reader iterates over the records of a transaction in the order of their stored keys. It
// copies them in chunks, so that callers never touch the memory map, where a damaged page would
// cause a panic.
type reader struct {
	state   *state
	tx      *bbolt.Tx
	cursor  *bbolt.Cursor // nil before the first chunk
	ended   bool
	last    []byte // stored key after which the next chunk begins; nil: at the first record
	records []record
	buf     []byte
}

// firstChunk is the size from which chunks double, since many readers need only a few records.
const firstChunk = 2 << 10

// next reads the next chunk into r.records, which is empty at the end.
func (r *reader) next() error {
	enough := min(max(firstChunk, 2*len(r.buf)), chunkBytes)
	r.records, r.buf = r.records[:0], r.buf[:0]
	if r.ended {
		return nil
	}

	// A goroutine keeps its processor while a page of the map is read from the disk.
	cores.WantAll()
	return r.state.guard("read", func() error {
		if r.cursor == nil {
			b := r.tx.Bucket(bucketRecords)
			if b == nil {
				return r.state.corrupt(noRecords)
			}
			r.cursor = b.Cursor()
		}
		stored, value := r.seek()
		for ; stored != nil; stored, value = r.cursor.Next() {
			if r.last != nil && bytes.Compare(stored, r.last) <= 0 {
				return r.state.corrupt(fmt.Sprintf("key %q after %q is out of order", brief(stored), brief(r.last)))
			}
			r.add(stored, value)
			if len(r.buf) >= enough {
				return nil
			}
		}
		r.ended = true
		return nil
	})
}

// seek returns the first record of the chunk. The key from which a reader starts need not exist.
func (r *reader) seek() (stored, value []byte) {
	switch {
	case r.last == nil:
		return r.cursor.First()
	case r.buf == nil:
		stored, value = r.cursor.Seek(r.last)
		if !bytes.Equal(stored, r.last) {
			return stored, value
		}
	}
	return r.cursor.Next()
}

// add copies a record into the chunk. If the buffer is reallocated, earlier records keep the
// old one.
func (r *reader) add(stored, value []byte) {
	at, middle := len(r.buf), len(r.buf)+len(stored)
	r.buf = append(append(r.buf, stored...), value...)
	stored, value = r.buf[at:middle:middle], r.buf[middle:len(r.buf):len(r.buf)]
	rec := record{stored: stored}
	rec.key, rec.value, rec.ok = splitStored(stored, value)
	r.records = append(r.records, rec)
	r.last = stored
}

// each calls f with each record after a stored key, and returns their number. A wrong checksum is
// an error.
func (s *state) each(tx *bbolt.Tx, after []byte, f func(key, value []byte) error) (n uint64, err error) {
	r := &reader{state: s, tx: tx, last: after}
	for {
		if err = r.next(); err != nil || len(r.records) == 0 {
			return n, err
		}
		for _, rec := range r.records {
			if !rec.ok {
				return n, s.corruptRecord(rec)
			}
			if err = f(rec.key, rec.value); err != nil {
				return n, err
			}
			n++
		}
	}
}

// load calls f with every record of a transaction, and verifies them and their number.
func (s *state) load(tx *bbolt.Tx, count uint64, f func(key, value []byte) error) error {
	n, err := s.each(tx, nil, f)
	if err == nil && n != count {
		err = s.corrupt(fmt.Sprintf("%d records where the header says %d", n, count))
	}
	return err
}

func (s *state) corruptRecord(rec record) *CorruptError {
	return s.corrupt(fmt.Sprintf("the checksum of the record with key %q is wrong", brief(rec.stored)))
}

// brief shortens a key for a log line.
func brief(key []byte) []byte { return key[:min(len(key), 64)] }

// loadAll calls f with every record of the last transaction.
func (s *state) loadAll(f func(key, value []byte) error) error {
	tx, h, err := s.begin()
	if err != nil {
		return err
	}
	defer func() { _ = tx.Rollback() }()

	stop := allowReadAhead(tx)
	defer stop()
	return s.load(tx, h.Records, f)
}
