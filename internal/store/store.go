package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"github.com/foxmq/foxmq/internal/util/clock"
)

// Durability says when appended data is synced.
type Durability int

// With Flush, a killed process loses nothing, and a power loss destroys at most what was appended
// in the last FlushInterval. With Sync, neither loses an urgent record (one that this node created) or any
// record before it; see Store.Append.
const (
	Flush Durability = iota // in the background, every Config.FlushInterval
	Sync                    // before an Append of urgent records returns
)

// Config configures a Store. Dir must be set.
type Config struct {
	Dir        string // data directory of one node; created if necessary, accessible only to its owner
	Durability Durability
	// FlushInterval is how long data may stay unsynced with Flush, if that is more than 100 ms.
	FlushInterval time.Duration
	// KeepBytes limits the segments from before the last checkpoint that are kept for peers that
	// lag. Default 64 MiB, and less on a small disk; negative: none.
	KeepBytes int64
	// MaxBytes replaces the measured Budget.Space, unless it is 0.
	MaxBytes int64
	// ScrubInterval is the pause between two scrubs, which verify the checksums of all data.
	// Default 24 h.
	ScrubInterval time.Duration
	// Replicated means that peers have the data too, so Open may cut a log at damage in its
	// middle. If it is false, Open leaves such a log as it is and fails, unless a power loss
	// explains the damage.
	Replicated bool
	// Ours reports whether a record belongs to this node's cluster. Open removes the first segment
	// that begins with another cluster's record, and all later segments. If Ours is nil, every
	// record belongs.
	Ours func(record []byte) bool
	// Used, if not nil, is called once, by the Append of the first urgent record (one that this node
	// created). By then a power loss can no longer leave the log empty.
	Used func()
	// First reports whether a record can be the first that a new node ever logs. If the log begins
	// with such a record, the log is complete, and a damaged state can be rebuilt from it. If First
	// is nil, the state is never rebuilt.
	First func(record []byte) bool
	// StopOnDamage makes Run end when a scrub finds the state damaged, so that the directory can be
	// set aside at once.
	StopOnDamage bool
	// Level is the highest machine level that this program supports. Open refuses data of a higher
	// level. Default 1.
	Level  uint64
	Logger *zap.Logger // nil: silent
	FS     FS          // file system of the log; nil: OS()
	// Boot is an ID that changes whenever the computer restarts. As long as it is unchanged, no
	// unsynced data can have been lost. Default: the system's boot ID.
	Boot string
}

func (c Config) withDefaults() Config {
	c.KeepBytes = cmp.Or(c.KeepBytes, 64<<20)
	c.ScrubInterval = cmp.Or(c.ScrubInterval, 24*time.Hour)
	c.Logger = cmp.Or(c.Logger, zap.NewNop())
	c.Boot = cmp.Or(c.Boot, clock.Boot())
	c.Level = cmp.Or(c.Level, firstLevel)
	c.FS = cmp.Or(c.FS, OS())
	return c
}

// ErrInstalled means that a fetched checkpoint is replacing the data: the store must be closed and
// opened again.
var ErrInstalled = errors.New("a fetched checkpoint was installed; the store must be opened again")

// Store is an open data directory.
type Store struct {
	cfg       Config
	lock      *os.File
	state     *state
	log       *Log
	proofs    *proofs
	recovered Recovered
	segment   atomic.Uint64 // first log segment after the last checkpoint; 0: no checkpoint
	installed atomic.Bool
	damaged   atomic.Bool // a scrub has found the state damaged
	usage     usage

	commitLackedSpace bool // the last Commit failed on a full disk; used only by Commit

	// Peers' records, kept in memory to be synced with this node's next own ones; used by
	// the appender.
	held      []Record
	heldBytes int

	writeFailed  bool         // the last write to the log has failed; used by the appender
	marked       bool         // markUnsynced has succeeded; used by the appender
	used         bool         // markUsed has succeeded; used by the appender
	usedReported bool         // Config.Used was called; used by the appender
	inodeMarked  bool         // markInode has succeeded; used by the appender
	logPurged    uint64       // mark of the last Purge that removed the old log; used only by Purge
	inUse        sync.RWMutex // read-locked by the method use; Purge and Compact only try the write lock
	versionMu    sync.Mutex
	version      version      // guarded by versionMu
	stepped      func(string) // called between the steps of atomic changes, for tests

	mu    sync.Mutex
	stats Stats // guarded by mu; the method Stats fills in the remaining fields
}

// Recovered describes what Open found. The caller owns its slices.
type Recovered struct {
	Meta     []byte // description of the last checkpoint, as given to Commit
	Base     []byte // consensus snapshot of the last checkpoint; nil: no checkpoint yet
	Proof    []byte // lets peers verify the last checkpoint; nil: missing or damaged
	Notes    []byte // last written by SetNotes; nil: never
	CutBytes int64  // size of an unfinished record at the log's end, left by a crash
	Corrupt  error  // damage at which the log was cut; the removed part was copied to log/corrupt
	Level    uint64 // machine level that a program must support to open the directory
	Lost     string // if the store is empty: the directory into which this node's earlier data was set aside, or ""
	Empty    bool   // nothing was ever stored
	Copied   bool   // the directory is a copy, and the original may have newer records
	Unsure   bool   // a power loss may have destroyed urgent records that were not synced yet
}

// Open opens or creates a data directory. It finishes an interrupted Install. If damage leaves no
// usable checkpoint, the error is a *CorruptError, and the directory should be set aside
// (SetAside). For damage in the middle of the log, see Config.Replicated.
func Open(cfg Config) (*Store, error) {
	return openStepped(cfg, func(string) {})
}

func openStepped(cfg Config, stepped func(string)) (*Store, error) {
	s := &Store{cfg: cfg.withDefaults(), stepped: stepped}
	if err := s.open(); err != nil {
		return nil, errors.Join(fmt.Errorf("open data directory: %w", err), s.Close())
	}
	return s, nil
}

func (s *Store) open() (err error) {
	dir := s.cfg.Dir
	s.lock, err = lockDir(dir)
	if err != nil {
		return err
	}
	if err = checkKinds(dir); err != nil {
		return err
	}
	if err = s.openVersion(); err != nil {
		return err
	}
	s.recovered.Notes, err = ReadNotes(dir)
	if err != nil {
		return err
	}
	s.proofs = openProofs(dir)
	if err = finishInstall(dir, s.stepped); err != nil {
		return fmt.Errorf("finish an install: %w", err)
	}
	h, err := s.openState()
	if err != nil {
		return err
	}
	if err := s.openLog(h); err != nil {
		return err
	}
	if s.Empty() {
		s.recovered.Lost = lastUsed(ListAside(dir))
	}
	s.recovered.Copied = s.copied()

	s.dropCopy()
	s.openBudget()
	if s.Full() {
		s.MakeRoom(!s.cfg.Replicated) // only the node knows whether peers can do without the old log
	}
	return syncDirs(dir, filepath.Dir(dir))
}

// openState opens the state file. It creates one only in a new directory: one without a log or a
// checkpoint, to which the node has never appended an event of its own. It replaces a damaged state
// file if the state can be rebuilt from the log.
func (s *Store) openState() (h header, err error) {
	path := s.path(nameState)
	if exists(s.path(nameUnused)) && !exists(s.path(nameLog)) && !hasCheckpoint(path) {
		s.state, err = createState(path)
		return h, err
	}

	s.state, h, err = openState(path, false)
	if isCorrupt(err) && s.logHasAll() {
		s.state, err = s.replaceState(err)
	}
	return h, err
}

// hasCheckpoint reports whether there is a state file with a checkpoint. A crash may leave a new
// state file that has none.
func hasCheckpoint(path string) bool {
	s, h, err := openState(path, true)
	_ = s.close() // it was only read
	return err == nil && h.Segment > 0
}

// openLog opens the log from the checkpoint's segment on.
func (s *Store) openLog(h header) (err error) {
	s.segment.Store(h.Segment)
	s.stats.Records = h.Records
	r := &s.recovered
	r.Unsure, err = s.unsure()
	if err != nil {
		return err
	}
	log, found, err := OpenLog(s.logConfig(s.path(nameLog)), h.Segment)
	if err != nil {
		return err
	}
	s.log = log
	s.logLosses(&found)
	r.Level, r.Base, r.CutBytes, r.Empty = s.version.level, found.Base, found.CutBytes, s.Empty()
	if !found.PowerCut {
		r.Corrupt = found.Corrupt
	}
	if h.Segment > 0 {
		r.Meta, r.Proof = h.Meta, s.proofs.find(h.Meta)
	}
	if !r.Unsure {
		_ = s.markUnsynced() // on failure, the first urgent Append fails too
	}
	return nil
}

// logLosses logs the kinds of lost log data that Recovered.Corrupt does not report to the caller
// of Open.
func (s *Store) logLosses(found *FoundLog) {
	kept := zap.String("kept_in", s.path(nameLog, asideDir))
	synced := zap.Skip()
	if !found.Synced.IsZero() {
		synced = zap.Time("synced", found.Synced)
	}
	if found.Foreign > 0 {
		s.cfg.Logger.Error("log continues with events of another address book; moved them aside",
			kept, zap.Uint64("segment", found.Foreign))
	}
	if found.PowerCut {
		s.cfg.Logger.Error("power was lost before the end of the log was synced; the last writes are gone",
			zap.Int64("bytes", found.Aside), synced, kept)
	}
	if found.Short {
		s.cfg.Logger.Error("the end of the log is missing; the last writes are gone", synced)
	}
}

func (s *Store) logConfig(dir string) LogConfig {
	return LogConfig{
		FS: s.cfg.FS, Dir: dir, Sync: s.cfg.Durability == Sync,
		FlushInterval: max(s.cfg.FlushInterval, defaultFlush),
		KeepBytes:     max(s.cfg.KeepBytes, 0), Replicated: s.cfg.Replicated,
		Boot: s.cfg.Boot, Unsure: s.recovered.Unsure, Ours: s.cfg.Ours,
	}
}

// Empty reports whether nothing was ever stored. It may be called from any goroutine.
func (s *Store) Empty() bool { return s.segment.Load() == 0 && s.log.Stats().Bytes == 0 }

// Recovered returns what Open found.
func (s *Store) Recovered() Recovered { return s.recovered }

// State calls f with every record of the last checkpoint, in the order of View.Records. Key and
// value are valid until f returns; an error of f is returned. Damage is a *CorruptError, which may
// occur after f has received some records.
func (s *Store) State(f func(key, value []byte) error) error {
	done := s.use()
	defer done()
	return s.state.loadAll(f)
}

// Replay calls f with the records of the log since the last checkpoint, in the order in which they
// were appended. Call it before the first Append and Commit. f may keep the records; an error of f
// is returned.
func (s *Store) Replay(f func(record []byte) error) error {
	return s.log.Replay(s.segment.Load(), f)
}

// Old calls f with the kept records from before the last checkpoint, oldest first. Call it before
// the first Append and Commit.
func (s *Store) Old(f func(record []byte) error) error {
	return s.log.Old(s.segment.Load(), f)
}

// Append appends records to the log with one write, and syncs them if the durability is Sync. After
// an error none of them is in the log, and Append may be called with them again. Append and Rotate
// are called by one goroutine at a time.
//
// Records are urgent if this node created them. With durability Sync, other records wait in memory
// until the next urgent ones. After a failed write they do not, or a failing disk would seem to work again.
func (s *Store) Append(records []Record, urgent bool) error {
	if s.installed.Load() {
		return ErrInstalled
	}
	if s.cfg.Durability == Sync && !urgent && s.heldBytes < maxHeld && !s.writeFailed {
		s.held = append(s.held, records...)
		for _, r := range records {
			s.heldBytes += r.Size()
		}
		return nil
	}
	if urgent {
		if err := errors.Join(s.markUsed(), s.markUnsynced(), s.markInode()); err != nil {
			return err
		}
	}
	if err := s.write(records); err != nil {
		return err
	}
	if urgent {
		s.reportUsed()
	}
	return nil
}

// write writes the waiting records and the given ones.
func (s *Store) write(records []Record) error {
	all := append(s.held, records...)
	err := s.log.Append(all)
	s.writeFailed = err != nil
	if err != nil {
		if IsFull(err) {
			s.noteFull()
		}
		return err
	}
	clear(all)
	s.held, s.heldBytes = all[:0], 0
	return nil
}

// maxHeld limits the bytes of records that wait in memory for the next urgent ones (see Append).
const maxHeld = 1 << 20

// SyncWritten syncs what Append has written so far. Unlike Sync, it may run during an Append.
func (s *Store) SyncWritten() error { return s.log.flush() }

// Rotate starts a new segment of the log and returns its number. Use the number as
// Checkpoint.Segment when committing the state that results from everything appended so far.
func (s *Store) Rotate() (segment uint64, err error) {
	if s.installed.Load() {
		return 0, ErrInstalled
	}
	if err := s.write(nil); err != nil {
		return 0, err
	}
	return s.log.Rotate()
}

// Sync returns when everything that was appended is on the disk, whatever Config.Durability says.
// Only the goroutine that calls Append may call it.
func (s *Store) Sync() error {
	if err := s.write(nil); err != nil {
		return err
	}
	return s.log.flush()
}

// Run syncs the log periodically and runs scrubs, until the context ends. With Config.StopOnDamage
// it also returns when a scrub finds the state damaged, with a *CorruptError.
func (s *Store) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error { return s.log.run(ctx) })
	g.Go(func() error { s.followAside(ctx); return nil })
	g.Go(func() error { return s.scrubPeriodically(ctx) })
	return g.Wait()
}

// Close syncs the log and releases the directory. It waits until every View is closed; Run must
// have returned. Nothing may be called afterwards.
func (s *Store) Close() error {
	var errs []error
	if s.log != nil {
		if !s.installed.Load() {
			errs = append(errs, s.write(nil))
		}
		unsafe := s.log.Stats().Unsafe
		errs = append(errs, s.log.Close())
		if errors.Join(errs...) == nil && !unsafe && s.marked { // the file UNSYNCED stays if an earlier run wrote it
			errs = append(errs, s.removeUnsynced())
		}
	}
	errs = append(errs, s.state.close())
	if s.lock != nil {
		errs = append(errs, s.lock.Close())
	}
	return errors.Join(errs...)
}

// Stats describes a store. Its counters start at Open.
type Stats struct {
	Log LogStats

	StateBytes int64  // size of the state file
	Records    uint64 // number of records
	DiskFree   int64  // free disk space in bytes; -1: unknown
	DiskSize   int64  // size of the disk in bytes; -1: unknown

	Aside      []AsideDir `json:",omitempty"` // as Run has last measured them; the elements never change
	AsideBytes int64      // of all of them

	Checkpoints        uint64
	CheckpointTime     time.Time     // start of the last Commit; zero: none yet
	CheckpointDuration time.Duration // duration of the last Commit
	CheckpointBytes    int64         // bytes that the last Commit wrote: records, base and meta

	Scrubs uint64
	Scrub  ScrubReport // result of the last complete scrub
}

// Stats describes the store. It may be called from any goroutine.
func (s *Store) Stats() Stats {
	s.mu.Lock()
	stats := s.stats
	s.mu.Unlock()
	stats.Log = s.log.Stats()
	stats.StateBytes = s.state.size()
	stats.DiskFree, stats.DiskSize = s.space()
	return stats
}
