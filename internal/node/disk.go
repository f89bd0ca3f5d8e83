package node

import (
	"context"
	"os"

	"github.com/foxmq/foxmq/internal/node/applier"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/effect"
	"github.com/foxmq/foxmq/internal/store"
)

// Disk stores events and checkpoints. *store.Store implements it.
type Disk interface {
	// SetLevel durably marks the data directory, so that releases that do not support the machine
	// level refuse to open it.
	SetLevel(level uint64) error
	// SetEpoch(true) does the same for releases without epochs. SetNotes stores the encoded
	// epoch.Notes. Both are durable when they return.
	SetEpoch(later bool) error
	SetNotes(notes []byte) error
	// BackupIndex returns the index and round of the backup that the data was restored from, or zeros.
	BackupIndex() (index, round uint64, err error)
	// Append writes records to the log. After an error none of them is stored, and they may be
	// appended again. Urgent records are this node's own events. Other records can be lost in a
	// power failure until the next urgent ones are written.
	Append(records []store.Record, urgent bool) error
	// Sync returns when everything appended is durable.
	Sync() error
	// Rotate begins a new segment of the log.
	Rotate() (segment uint64, err error)
	// Commit writes a checkpoint: the changes of the state, a consensus snapshot, and the segment
	// with which the log continues.
	Commit(store.Checkpoint) error
	// Trim removes the old log segments that Commit kept because Checkpoint.Untrimmed was set.
	Trim()
	// Damaged reports whether the state on the disk is known to need a full checkpoint.
	Damaged() bool
	// Purge removes everything older than the last checkpoint, and stores mark, the index of the
	// transaction that erased a message. Purged returns the last mark. Aside lists the directories
	// into which unusable data was moved; Purge does not touch them.
	Purge(ctx context.Context, mark uint64) error
	Purged() uint64
	Aside() []string
	// LogPart returns the bytes that the log may take. It does not block.
	LogPart() int64
	// Full reports whether the disk has been full since the last MakeRoom. That removes leftovers,
	// and with oldLog the log before the last checkpoint.
	Full() bool
	MakeRoom(oldLog bool)
	// Wasteful reports whether most of the state file is unused. Compact gives that space back.
	Wasteful() (used int64, wasteful bool)
	Compact(ctx context.Context) error
	// With the remaining methods the node starts, serves its peers, and installs their checkpoints.
	Recovered() store.Recovered
	// View returns the last checkpoint. NewImport collects a checkpoint that is being fetched.
	View() (*store.View, error)
	NewImport(identity []byte) (*store.Import, error)
	// Space returns what the checkpoints and logs that peers read use up.
	Space() store.Space
	// Spool lends a temporary file for a part of a checkpoint that has not been checked yet.
	Spool(use func(*os.File) error) error
	// State calls f with the records of the last checkpoint. Replay calls f with the log after that
	// checkpoint, and Old with the remaining log before it. The log's oldest records come first.
	State(f func(key, value []byte) error) error
	Replay(f func(record []byte) error) error
	Old(f func(record []byte) error) error
}

// History records the ordered stream. *history.Store implements it.
type History interface {
	// Resume is called first, with the state of the last checkpoint.
	Resume(m *replica.Machine)
	applier.History
	// Sync is called before a checkpoint is written, because transactions before a checkpoint are
	// never replayed.
	Sync(ctx context.Context)
	// LastErasure returns the index of the latest transaction that erased a message, or 0.
	LastErasure() uint64
	// YieldTo makes the fetching of gaps wait while needsLink reports true.
	YieldTo(needsLink func(readerWaits bool) bool)
	// HandOver is called instead of Resume on a removed member that lacks the state. It may have
	// history that no member has.
	HandOver()
	// TakeOver is called while a removed member (see Node.Leavers) waits to stop. It reports
	// whether that member's history is no longer needed.
	TakeOver(leaver int) (done bool)
}

type noHistory struct{}

func (noHistory) Resume(*replica.Machine)                 {}
func (noHistory) Append(*replica.Machine, *effect.Result) {}
func (noHistory) Sync(context.Context)                    {}
func (noHistory) LastErasure() uint64                     { return 0 }
func (noHistory) YieldTo(func(bool) bool)                 {}
func (noHistory) HandOver()                               {}
func (noHistory) TakeOver(int) bool                       { return true }
