package driver

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/foxmq/foxmq/internal/consensus/event"
	"github.com/foxmq/foxmq/internal/util/codec"
	"github.com/foxmq/foxmq/internal/util/container"
)

// snapshotVersion is the first byte of a snapshot's encoding.
const snapshotVersion = 1

// Limits of an encoded snapshot, in addition to those of its events.
const (
	maxBirths = 1 << 10
	maxEvents = 1 << 20
)

// ErrSnapshot is wrapped by all errors of DecodeSnapshot, Check and Adopt.
var ErrSnapshot = errors.New("bad snapshot")

func bad(format string, args ...any) error {
	return fmt.Errorf("%w: %w", ErrSnapshot, fmt.Errorf(format, args...))
}

// Append appends the snapshot's encoding, which is canonical. Numbers are unsigned varints in their
// shortest form. After the version byte follow
//
//	Round, Time
//	Births, Thresholds and Judges, each preceded by its length
//	the number of Events, then for each its entry in Gaps and its wire form
//	the number of events in Last, then the wire form of each
func (s *Snapshot) Append(dst []byte) []byte {
	dst = slices.Grow(dst, s.estimateSize())
	dst = append(dst, snapshotVersion)
	dst = s.appendAnchored(dst)

	dst = binary.AppendUvarint(dst, uint64(len(s.Events)))
	for i, e := range s.Events {
		gap := uint64(0)
		if i < len(s.Gaps) {
			gap = s.Gaps[i]
		}
		dst = binary.AppendUvarint(dst, gap)
		dst = e.Append(dst)
	}

	dst = binary.AppendUvarint(dst, uint64(len(s.Last)))
	for _, e := range s.Last {
		dst = e.Append(dst)
	}
	return dst
}

// estimateSize estimates the size of the encoded events in bytes, so that dst is allocated once.
func (s *Snapshot) estimateSize() int {
	const overhead = 512 // bytes besides the payload, for an event with four parents, rounded up
	return container.Sum(s.AllEvents(), func(e *event.Event) int { return len(e.Payload) + overhead })
}

// appendAnchored appends the fields before Events. They are covered by the hash that members
// sign ([Snapshot.Anchor]).
func (s *Snapshot) appendAnchored(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, s.Round)
	dst = binary.AppendUvarint(dst, uint64(s.Time))
	for _, list := range [][]uint64{s.Births, s.Thresholds} {
		dst = binary.AppendUvarint(dst, uint64(len(list)))
		for _, v := range list {
			dst = binary.AppendUvarint(dst, v)
		}
	}
	return event.AppendIDs(dst, s.Judges)
}

// ErrVersion is returned if a snapshot has a format version that this program does not support.
var ErrVersion = errors.New("unknown version")

// DecodeSnapshot decodes a snapshot that takes up all of b. It checks each event like event.Decode
// does, but not the snapshot as a whole; Check does that. The events keep references into b.
func DecodeSnapshot(b []byte, domain event.Domain) (*Snapshot, error) {
	switch {
	case len(b) == 0:
		return nil, bad("it is empty")
	case b[0] != snapshotVersion:
		return nil, bad("%w %d", ErrVersion, b[0])
	}

	d := codec.NewDecoder(b[1:], ErrSnapshot)
	readEvent := func() *event.Event {
		e, rest, err := event.Decode(d.Rest, domain)
		d.Resume(rest, err)
		return e
	}

	s := &Snapshot{}
	s.Round = d.Uvarint()
	s.Time = int64(d.Uvarint())
	d.Each(maxBirths, func() { s.Births = append(s.Births, d.Uvarint()) })
	d.Each(margin, func() { s.Thresholds = append(s.Thresholds, d.Uvarint()) })
	d.Each(event.MaxMembers, func() { s.Judges = append(s.Judges, event.ID(d.Fixed(len(event.ID{})))) })

	d.Each(maxEvents, func() {
		s.Gaps = append(s.Gaps, d.Uvarint())
		s.Events = append(s.Events, readEvent())
	})
	d.Each(event.MaxMembers, func() { s.Last = append(s.Last, readEvent()) })

	if len(d.Rest) > 0 {
		d.Fail("extra bytes after the snapshot")
	}
	if d.Err != nil {
		return nil, d.Err
	}
	return s, nil
}
