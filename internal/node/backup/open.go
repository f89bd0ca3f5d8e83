package backup

import (
	"bufio"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"time"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/cluster/epoch"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/cluster/membership"
	"github.com/foxmq/foxmq/internal/cluster/trust"
	"github.com/foxmq/foxmq/internal/consensus/driver"
	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/consensus/verify"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/node/checkpoint"
	"github.com/foxmq/foxmq/internal/replica/admission"
	"github.com/foxmq/foxmq/internal/replica/bridges"
	"github.com/foxmq/foxmq/internal/store"
	"github.com/foxmq/foxmq/internal/util/codec"
)

// File reads a backup. Open has verified the part of the file before the state's records: it is
// signed by the members of the cluster that the file names. The caller then calls exactly one of
// Skip, Check, Install and InstallAnew. After Install or InstallAnew it calls InstallHistory.
//
// Concurrency: one goroutine at a time, except for Progress.
type File struct {
	Founding *addressbook.Book // the address book that the cluster was founded with
	List     *membership.List  // the members when the backup was taken
	Index    uint64            // index of the last transaction in the backup
	Time     time.Time         // when the cluster ordered that transaction; an upper bound until the file is read
	Records  uint64            // how many records the state has
	// HasHistory is false if the file has the format of earlier releases, which holds neither the
	// history nor the bridges' backlog.
	HasHistory bool
	// History describes the history in the file after Skip or Check, and the history written to
	// disk after InstallHistory.
	History *history.Contents
	// Rules are those of trust.toml that the state has, or nil. They are set together with History.
	Rules *trust.Rules
	// Bridges are those of the state. They are set together with History.
	Bridges *bridges.View
	// HasMarks reports whether the file has Marks, which may be empty (see Source.Marks). Both
	// are set together with History.
	HasMarks bool
	Marks    []byte
	// Invitations says for the ID of each invitation in the records that were read whether it is revoked.
	Invitations map[string]bool
	// OnRecord, if the caller sets it, is called with each record that is read.
	OnRecord func(key, value []byte)
	// Accept, if the caller sets it, is called when Restore has read the whole file. If it returns an
	// error, nothing is replaced.
	Accept func() error
	// Now tells the system's time. Open sets it to time.Now.
	Now func() time.Time
	// Ahead is by how many ns the restored cluster's time will be ahead of Now. Restore sets it.
	Ahead int64

	transitions []epoch.Link
	position    *checkpoint.Position
	base        *driver.Snapshot
	votes       []event.Vote
	in          *bufio.Reader
	progress    *checkpoint.Progress
	outline     history.Outline
	lead        int64 // event time minus Time
	wall        int64 // Source.Wall, or 0

	// For Load.
	room      int64
	trial     *checkpoint.Trial // nil: the records are not kept
	resettled *Resettled        // set by InstallAnew
}

// Bounds on the parts of a backup, in bytes.
const (
	maxBook  = 1 << 20  // an encoded address book
	maxNotes = 64 << 20 // the notes about epochs
	maxMarks = math.MaxInt32
)

// Open reads and verifies the beginning of a backup, and stops before the state's records.
func Open(from io.Reader) (*File, error) {
	var head [len(magic) + 4]byte
	_, err := io.ReadFull(from, head[:])
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF) {
		return nil, err
	}

	v := binary.BigEndian.Uint32(head[len(magic):])
	if string(head[:len(magic)]) != magic || v == 0 { // 0: the file ends before its version
		return nil, errors.New("not a foxmq backup")
	}
	if v != versionState && v != versionHistory {
		return nil, fmt.Errorf("backup of %w %d: use a newer foxmq", store.ErrVersion, v)
	}

	f := &File{
		HasHistory:  v == versionHistory,
		Invitations: map[string]bool{},
		Now:         time.Now,
		in:          bufio.NewReaderSize(codec.NewChunkReader(from), 64<<10),
	}
	if err := f.open(); err != nil {
		return nil, err
	}
	return f, nil
}

// open reads the founding book, the transitions between the epochs, and the offer. The transitions
// lead from the founders' keys to those that must have signed the offer.
func (f *File) open() error {
	book, err := codec.ReadBlock(f.in, maxBook)
	if err != nil {
		return err
	}
	f.Founding, err = addressbook.Decode(book)
	if err != nil {
		return err
	}

	encoded, err := codec.ReadBlock(f.in, maxNotes)
	if err != nil {
		return err
	}
	notes, err := epoch.DecodeNotes(encoded)
	if err != nil {
		return err
	}

	keys := f.Founding.Keys()
	domain := f.Founding.Domain()
	if _, err := (&epoch.Notes{}).Follow(notes.Links, keys, domain); err != nil {
		return err
	}
	f.List = notes.List(keys)

	keys = f.List.Keys()
	domain = notes.Domain(domain)
	o, err := checkpoint.ReadOffer(f.in, domain)
	if err != nil {
		return err
	}
	voters := checkpoint.Voters{Keys: keys, Domain: domain, Events: verify.NewVerifier(keys)}
	f.position, f.base, err = voters.Check(o)
	if err != nil {
		return err
	}

	f.position.Epoch = notes.Number() // the votes were verified for this epoch; the number in the file is not signed
	f.Index = f.position.Chain.Index
	f.Time = time.Unix(0, f.base.Time)
	f.Records = o.Records
	f.transitions = notes.Links
	f.votes = o.Votes
	f.progress = &checkpoint.Progress{Total: max(1, o.Records)}
	return nil
}

// NewerThan reports whether f has a later state than another backup of the same cluster. The epoch
// comes first, since a restore makes the cluster use indexes again.
func (f *File) NewerThan(other *File) bool {
	return cmp.Or(cmp.Compare(f.position.Epoch, other.position.Epoch), cmp.Compare(f.Index, other.Index)) > 0
}

// Progress says how far the backup has been read.
func (f *File) Progress() string {
	if f.HasHistory && f.progress.Done.Load() == f.Records {
		return "the history"
	}
	return fmt.Sprintf("%d %%", f.progress.Percent())
}

// PrepareLoad must be called before the records are read, if Load is called afterwards. The state may
// take that many bytes of memory.
func (f *File) PrepareLoad(room int64) {
	f.room = room
	f.trial = checkpoint.NewTrial(room)
}

// Load is checkpoint.Trial.Load for the state that was read, or that InstallAnew has made of it.
func (f *File) Load(ctx context.Context) (loaded bool, _ error) {
	if f.resettled != nil {
		return f.resettled.Load(ctx, f.room/2) // its records are still in memory
	}
	return f.trial.Load(ctx, len(f.Founding.Members), f.position.State)
}

// Skip reads the rest of the backup, and returns an error if the file is damaged.
func (f *File) Skip() error { return f.discard(f.each) }

// Check reads the rest of the backup. It returns an error if the file is damaged, or if the records
// do not match the hash that the members signed.
func (f *File) Check() error { return f.discard(f.eachCertified) }

func (f *File) discard(records checkpoint.Records) error {
	if err := records(func(_, _ []byte) error { return nil }); err != nil {
		return err
	}
	return f.InstallHistory("", "")
}

// each passes every record to the function use, until that fails.
func (f *File) each(use func(key, value []byte) error) error {
	err := checkpoint.ReadRecords(f.in, f.progress, func(key, value []byte) error {
		f.outline.Add(key, value)
		if f.trial != nil {
			f.trial.Add(key, value)
		}
		if admission.IsInvitation(key) {
			invitation, revoked := admission.InvitationIn(value)
			f.Invitations[invitation.String()] = revoked
		}
		if f.OnRecord != nil {
			f.OnRecord(key, value)
		}
		return use(key, value)
	})
	if read := f.progress.Done.Load(); err == nil && read != f.Records {
		return fmt.Errorf("%w: %d records, want %d", codec.ErrMalformed, read, f.Records)
	}
	return err
}

// InstallHistory reads the rest of the backup, and writes its history to dir. The parameter old
// names a directory with existing history, which is added as far as it is provably part of the same
// stream. If both names are empty, InstallHistory only verifies the backup.
func (f *File) InstallHistory(old, dir string) error {
	m, err := f.outline.Machine(len(f.Founding.Members))
	if err != nil {
		// Read on, since such a backup is worth keeping only if it is complete.
		_, damage := io.Copy(io.Discard, f.in)
		return cmp.Or(damage, checkpoint.Unloadable(err))
	}
	f.Rules = m.Trust().Rules()
	f.Bridges = m.Bridges()
	if m.Level() >= level.ShortSteps { // a member can push the snapshot's time ahead, but not this one
		f.Time = time.Unix(0, m.ConsensusTime())
		f.lead = m.EventTime() - m.ConsensusTime()
	}

	r := history.NewRestore(m, old, dir)
	if f.HasHistory {
		if err := r.Read(f.in); err != nil {
			return err
		}
	}

	if err := f.readEnd(); err != nil {
		return err
	}
	f.History, err = r.Finish()
	return err
}

// readEnd reads the marks and the time if there are any, and checks that nothing else follows.
func (f *File) readEnd() error {
	_, err := f.in.Peek(1)
	f.HasMarks = err == nil && f.position.Level >= level.SavedMarks
	if f.HasMarks {
		f.Marks, err = codec.ReadBlock(f.in, maxMarks)
		if err != nil {
			return err
		}
		_, err = f.in.Peek(1)
	}
	if err == nil && f.position.Level >= level.TimeSteps {
		if f.wall, err = readWall(f.in); err != nil {
			return err
		}
		_, err = f.in.Peek(1)
	}

	if !errors.Is(err, io.EOF) {
		return errors.Join(codec.ErrMalformed, err)
	}
	return nil
}

// eachCertified passes every record to the function use, and fails at the end if the records do not
// match the certificate.
func (f *File) eachCertified(use func(key, value []byte) error) error {
	return checkpoint.Records(func(add func(key, value []byte) error) error {
		return f.each(func(key, value []byte) error { return errors.Join(add(key, value), use(key, value)) })
	}).Check(f.position.State)
}

// Verify reads a whole backup that this node has written, and loads its state if that fits into so
// many bytes of memory.
func Verify(ctx context.Context, from io.Reader, room int64) (loaded bool, _ error) {
	f, err := Open(from)
	if err != nil {
		return false, err
	}

	f.PrepareLoad(room)
	switch err := f.Check(); {
	case errors.Is(err, checkpoint.ErrUncertified): // the node has the same records on its disk
		return false, checkpoint.Unloadable(err)
	case err != nil:
		return false, err
	}
	return f.Load(ctx)
}

// IndexOf returns File.Index of a backup, or 0 if Open refuses it.
func IndexOf(from io.Reader) uint64 {
	f, err := Open(from)
	if err != nil {
		return 0
	}
	return f.Index
}
