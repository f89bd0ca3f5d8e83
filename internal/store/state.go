package store

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"runtime/debug"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"go.etcd.io/bbolt"
	bolterrors "go.etcd.io/bbolt/errors"
	"go.uber.org/zap"

	"github.com/foxmq/foxmq/internal/util/cores"
)

var (
	bucketRecords = []byte("records")
	bucketMeta    = []byte("meta")
	keyHeader     = []byte("header")
)

const noRecords = "the root of its records is missing"

// These are the fractions to which bbolt fills a page when it splits one. Records that arrive in
// key order, as in the first checkpoint or from a peer, never change an earlier page, so pages can
// be fuller. Other changes can affect any page, so pages need spare room.
const (
	fillOrdered = 0.95
	fillRandom  = 0.7
)

// state is the file with the records of the last checkpoint: a bbolt database.
//
// The list of its free pages is written with every transaction, which costs a few pages. Without
// that list bbolt would read the whole tree when it opens the file. It does so in its own
// goroutine, where a panic on a damaged page cannot be recovered.
type state struct {
	path   string
	file   *os.File // Store.Compact replaces file and db, with Store.inUse locked
	db     *bbolt.DB
	broken atomic.Bool // a transaction panicked, so that bbolt's state in memory cannot be trusted

	extent atomic.Int64 // the bytes up to the last page that was ever committed
	used   atomic.Int64 // the part of extent that the last transaction needs
}

// createState creates or replaces the state file. It writes a header at once, so a file without a
// header is damaged.
func createState(path string) (*state, error) {
	if err := os.RemoveAll(path); err != nil {
		return nil, err
	}
	s := &state{path: path}
	err := s.open(false)
	if err == nil {
		err = s.db.Update(func(tx *bbolt.Tx) error {
			_, err := tx.CreateBucket(bucketRecords)
			b, err2 := tx.CreateBucket(bucketMeta)
			if err = errors.Join(err, err2); err != nil {
				return err
			}
			return b.Put(keyHeader, header{}.encode())
		})
	}
	if err != nil {
		return nil, errors.Join(err, s.close())
	}
	return s, nil
}

// openState opens an existing state file, and reads its header.
func openState(path string, readOnly bool) (s *state, h header, err error) {
	s = &state{path: path}
	info, err := os.Stat(path)
	switch {
	case errors.Is(err, os.ErrNotExist) || err == nil && info.Size() == 0:
		return nil, h, s.corrupt("it is missing or empty")
	case err == nil:
		err = s.open(readOnly)
	}
	if err == nil {
		h, err = s.readHeader()
	}
	if err != nil {
		return nil, h, errors.Join(err, s.close())
	}
	s.countPages()
	return s, h, nil
}

// reopen opens the file again after close. After an error it stays closed.
func (s *state) reopen() error {
	opened, _, err := openState(s.path, false)
	if err != nil {
		return err
	}
	s.file = opened.file
	s.db = opened.db
	s.countPages()
	return nil
}

// countPages updates extent and used. No transaction may write meanwhile.
func (s *state) countPages() {
	tx, _, err := s.begin()
	if err != nil {
		return // the next commit reports it
	}
	defer func() { _ = tx.Rollback() }()

	stats := s.db.Stats()
	unused := int64(stats.FreePageN+stats.PendingPageN) * int64(s.db.Info().PageSize)
	s.used.Store(tx.Size() - unused)
	s.extent.Store(tx.Size())
}

func (s *state) open(readOnly bool) error {
	err := s.openMapped(readOnly, mapSize(AddressSpace()))
	if errors.Is(err, syscall.ENOMEM) {
		err = s.openMapped(readOnly, 0)
	}
	if isContentError(err) {
		err = s.corrupt(err.Error())
	}
	return err
}

// openMapped opens the file with a memory map of that size, or of the file's size if that
// is larger.
func (s *state) openMapped(readOnly bool, size int) error {
	return s.guard("open", func() (err error) {
		s.db, err = bbolt.Open(s.path, 0o600, &bbolt.Options{
			Timeout:         time.Second,
			FreelistType:    bbolt.FreelistMapType,
			InitialMmapSize: size,
			ReadOnly:        readOnly,
			OpenFile: func(name string, flag int, mode os.FileMode) (*os.File, error) {
				s.file, err = os.OpenFile(name, flag, mode)
				return s.file, err
			},
		})
		return err
	})
}

// isContentError reports whether an error of bbolt.Open is about the file's content, and not about
// the system or a lock. bbolt has no error of its own for a file that is too short.
func isContentError(err error) bool {
	_, isSystem := errors.AsType[syscall.Errno](err)
	return err != nil && !isSystem && !isCorrupt(err) && !errors.Is(err, bolterrors.ErrTimeout)
}

// close waits until no transaction is open, and closes the file. The state may be nil.
func (s *state) close() error {
	if s == nil {
		return nil
	}
	if s.db != nil && !s.broken.Load() {
		return s.db.Close()
	}
	if s.file != nil {
		// After a panic bbolt may hold its mutexes forever, so db.Close could hang. The remaining
		// memory map would keep the file locked.
		unlockFile(s.file)
		_ = s.file.Close() // bbolt may have closed it
	}
	return nil
}

// guard runs a function that reads or writes the file. bbolt does not verify its memory map, so a
// damaged page makes it panic or read outside the map, and a read error of the disk causes a memory
// fault. guard turns all of these into a *CorruptError. The function should call only bbolt and
// this package's decoders, so that other bugs are not mistaken for damage.
func (s *state) guard(what string, f func() error) (err error) {
	defer debug.SetPanicOnFault(debug.SetPanicOnFault(true))
	defer func() {
		if p := recover(); p != nil {
			err = s.corrupt(fmt.Sprintf("a page is missing or damaged (%s: %v)", what, p))
		}
	}()
	if err := f(); err != nil {
		return fmt.Errorf("%s %s: %w", what, s.path, explainMapping(err))
	}
	return nil
}

func (s *state) corrupt(what string) *CorruptError {
	return &CorruptError{Path: s.path, What: what}
}

// begin opens a read transaction, which the caller must roll back.
func (s *state) begin() (tx *bbolt.Tx, h header, err error) {
	if s.broken.Load() {
		return nil, h, s.corrupt("a transaction was interrupted; the file must be reopened")
	}
	err = s.guard("read", func() (err error) {
		tx, err = s.db.Begin(false)
		if err == nil {
			h, err = s.header(tx)
		}
		return err
	})
	if err != nil && tx != nil {
		_ = tx.Rollback() // ends the read transaction; cannot fail
		tx = nil
	}
	return tx, h, err
}

func (s *state) header(tx *bbolt.Tx) (header, error) {
	if b := tx.Bucket(bucketMeta); b != nil {
		if h, ok := decodeHeader(b.Get(keyHeader)); ok {
			return h, nil
		}
	}
	return header{}, s.corrupt("it has no header, or not the one that was written")
}

// change is a record in stored form; a nil value deletes it.
type change struct{ key, value []byte }

// commit writes the changes, which must be sorted by key, and the header in one synced
// transaction, and sets the header's number of records. If the argument all is true, the changes
// replace all records, and the old ones are not read. After an error the transaction may or may
// not have happened.
func (s *state) commit(changes []change, h header, all bool) (records uint64, err error) {
	if s.broken.Load() {
		return 0, s.corrupt("a transaction was interrupted; the file must be reopened")
	}
	done := false
	err = s.guard("commit to", func() error {
		err := s.db.Update(func(tx *bbolt.Tx) error {
			if all {
				err = s.clear(tx)
			}
			if err == nil {
				h.Records, err = s.write(tx, changes)
			}
			if err != nil {
				return err
			}
			return tx.Bucket(bucketMeta).Put(keyHeader, h.encode())
		})
		done = true
		return err
	})
	if !done {
		s.broken.Store(true)
	}
	if err == nil {
		s.countPages()
	}
	return h.Records, err
}

// clear removes all records.
func (s *state) clear(tx *bbolt.Tx) error {
	h, err := s.header(tx)
	if err != nil {
		return err
	}
	h.Records = 0
	err = errors.Join(tx.DeleteBucket(bucketRecords), tx.Bucket(bucketMeta).Put(keyHeader, h.encode()))
	if err == nil {
		_, err = tx.CreateBucket(bucketRecords)
	}
	return err
}

// manyChanges is the size from which a commit reads ahead. So many records are usually neighbours,
// as when an old backlog is delivered.
const manyChanges = 4096

// write applies the changes in a transaction and returns the new number of records.
func (s *state) write(tx *bbolt.Tx, changes []change) (records uint64, err error) {
	if len(changes) >= manyChanges {
		cores.WantAll() // as in reader.next
		stop := allowReadAhead(tx)
		defer stop()
	}

	b := tx.Bucket(bucketRecords)
	if b == nil {
		return 0, s.corrupt(noRecords)
	}
	h, err := s.header(tx)
	if err != nil {
		return 0, err
	}
	records = h.Records
	b.FillPercent = fillRandom
	if last, _ := b.Cursor().Last(); len(changes) > 0 && bytes.Compare(changes[0].key, last) > 0 {
		b.FillPercent = fillOrdered
	}
	for _, c := range changes {
		existed := b.Get(c.key) != nil
		switch {
		case c.value != nil:
			if err = b.Put(c.key, c.value); !existed {
				records++
			}
		case existed:
			err = b.Delete(c.key)
			records--
		}
		if err != nil {
			return 0, err
		}
	}
	return records, nil
}

func (s *state) size() int64 {
	info, err := os.Stat(s.path)
	if err != nil {
		return 0
	}
	return info.Size()
}

// readHeader returns the header of the last transaction.
func (s *state) readHeader() (header, error) {
	tx, h, err := s.begin()
	if err == nil {
		_ = tx.Rollback() // ends the read transaction; cannot fail
	}
	return h, err
}

// unlimited is the address space of a process without a limit.
const unlimited = math.MaxUint64

// mapShare lets one state file reserve a sixteenth of a limited address space. The rest is needed
// for the heap, which holds the state too, for the state files of other nodes in the same process,
// and for a checkpoint that is being fetched.
const mapShare = 16

// mapSize returns how much address space to reserve for a state file; reserving uses no memory. The
// size is generous because bbolt must remap a file that outgrows it. That waits until all readers
// (Views) are closed, so a slow backup or peer would delay a checkpoint.
func mapSize(space uint64) int {
	size := largestMap
	for uint64(size) > space/mapShare {
		size /= 2 // bbolt rounds up to powers of two
	}
	return size
}

// explainMapping adds a remedy to an error of bbolt about mapping the file. It compares text
// because bbolt does not wrap the system's error when it fails to remap a growing file. After such
// a failure bbolt has no memory map, and returns ErrInvalidMapping.
func explainMapping(err error) error {
	if strings.HasSuffix(err.Error(), syscall.ENOMEM.Error()) || errors.Is(err, bolterrors.ErrInvalidMapping) {
		return fmt.Errorf("%w; raise the limit of address space (ulimit -v, LimitAS=) and restart", err)
	}
	return err
}

// logHasAll reports whether the log has everything that was ever appended, so that the state can be
// rebuilt from it. That is true until old segments are removed.
func (s *Store) logHasAll() bool {
	dir := s.path(nameLog)
	all, err := inspectAll(s.cfg.FS, dir)
	if err != nil || len(all) == 0 || all[0].number != firstSegment || all[0].records == 0 || s.cfg.First == nil {
		return false
	}
	if lost, err := recordsFollow(s.cfg.FS, dir, all[firstFlawed(all):]); err != nil || lost {
		return false
	}
	record, err := firstRecord(s.cfg.FS, dir, firstSegment)
	return err == nil && s.cfg.First(record)
}

// replaceState replaces a damaged state by an empty one, and moves the old file to the log's
// subdirectory for corrupt files (asideDir).
func (s *Store) replaceState(damage error) (*state, error) {
	path, aside := s.path(nameState), s.path(nameLog, asideDir)
	if exists(path) {
		if err := os.MkdirAll(aside, 0o700); err != nil {
			return nil, err
		}
		if err := os.Rename(path, filepath.Join(aside, nameState)); err != nil {
			return nil, err
		}
	}
	s.cfg.Logger.Warn("state on disk is damaged; rebuilding it from the log, which is complete",
		zap.Error(damage), zap.String("kept_in", aside))
	return createState(path)
}
