// Package backup writes and reads backups of a cluster. A backup has a certified checkpoint,
// everything that is needed to verify it, and the message history up to that checkpoint;
// docs/internals/disk.md describes the format.
package backup

import (
	"context"
	"encoding/binary"
	"io"
	"time"

	"github.com/foxmq/foxmq/internal/addressbook"
	"github.com/foxmq/foxmq/internal/cluster/epoch"
	"github.com/foxmq/foxmq/internal/cluster/level"
	"github.com/foxmq/foxmq/internal/history"
	"github.com/foxmq/foxmq/internal/node/checkpoint"
	"github.com/foxmq/foxmq/internal/replica"
	"github.com/foxmq/foxmq/internal/replica/limit"
	"github.com/foxmq/foxmq/internal/util/codec"
	"github.com/foxmq/foxmq/internal/util/pace"
)

const magic = "FoxMQbak"

// Versions of the format. A backup without history has the first one, so that earlier releases can
// restore it.
const (
	versionState   = 1
	versionHistory = 2
)

// Source holds the contents of a backup other than the checkpoint, and says which checkpoint will do.
type Source struct {
	Founding *addressbook.Book // the address book that the cluster was founded with
	History  *history.Export   // nil: the backup has no history

	// Marks is the writing node's removed.File. The members do not sign it. It can open no topic,
	// and raise no limit but the default for a user's connections.
	Marks []byte

	// Wall is what the writing node's system clock shows, in ns since 1970. It is not signed either.
	Wall int64

	// WithoutQuorum accepts the node's last checkpoint, however old, if the cluster makes no new one.
	WithoutQuorum bool
}

// Write writes a backup of a checkpoint. The parameter transitions has the signed proofs that lead
// from the cluster's first epoch to the checkpoint's. After an error the backup lacks its end
// marker, so readers refuse it.
func (s Source) Write(
	ctx context.Context, to io.Writer, transitions []epoch.Link, o *checkpoint.Offer, records checkpoint.Records,
) error {
	version := uint32(versionHistory)
	if s.History == nil || s.History.Empty() {
		version = versionState
	}

	to = &pacedWriter{to: to, start: time.Now()}
	if _, err := to.Write(binary.BigEndian.AppendUint32([]byte(magic), version)); err != nil {
		return err
	}

	chunks := codec.NewChunkWriter(to)
	head := codec.AppendBlock(nil, s.Founding.Encode())
	head = codec.AppendBlock(head, (&epoch.Notes{Links: transitions}).Append(nil))
	head = o.Append(head)
	_, _ = chunks.Write(head) // if this fails, later writes return the error

	w := codec.NewBlockWriter(chunks)
	var outline history.Outline
	err := records(func(key, value []byte) error {
		outline.Add(key, value)
		return w.Record(key, value)
	})
	if err != nil {
		return err
	}
	if err := w.End(); err != nil {
		return err
	}

	if version == versionHistory {
		if err := s.writeHistory(ctx, w, &outline); err != nil {
			return err
		}
	}
	if err := s.writeEnd(w, o); err != nil {
		return err
	}
	return chunks.Close()
}

func (s Source) writeHistory(ctx context.Context, w *codec.BlockWriter, outline *history.Outline) error {
	m, err := outline.Machine(len(s.Founding.Members))
	if err != nil {
		// Save the state for a corrected program, without history. The reader meets the same error.
		m = replica.New(len(s.Founding.Members), limit.Defaults)
	}
	return s.History.Write(ctx, w, m)
}

// writeEnd writes the marks and the time. It leaves each out at a level that a release without it can
// restore, since that would refuse the file.
func (s Source) writeEnd(w *codec.BlockWriter, o *checkpoint.Offer) error {
	meta, err := checkpoint.DecodeMeta(o.Meta)
	if err != nil || meta.Level < level.SavedMarks {
		return err
	}

	_ = w.Block(s.Marks) // Flush returns the error
	if meta.Level >= level.TimeSteps {
		_ = w.Block(binary.BigEndian.AppendUint64(nil, uint64(s.Wall)))
	}
	return w.Flush()
}

// writeRate limits the bytes written per second, so that a backup hardly slows the node down.
const writeRate = 48 << 20

// pacedWriter writes no faster than writeRate.
type pacedWriter struct {
	to    io.Writer
	start time.Time
	meter pace.Meter
}

func (p *pacedWriter) Write(b []byte) (int, error) {
	now := int64(time.Since(p.start))
	time.Sleep(p.meter.Debt(now))
	p.meter.Spend(now, time.Duration(len(b))*time.Second/writeRate)
	return p.to.Write(b)
}
